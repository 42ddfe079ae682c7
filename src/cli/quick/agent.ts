import { agent } from '../commands/agent.ts';
import { processOf } from '../process.ts';

export const runProcess = processOf([agent]);
