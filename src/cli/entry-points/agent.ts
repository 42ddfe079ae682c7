import { agent } from '../commands/agent.ts';
import { processOf } from '../process-main.ts';

export const runProcess = processOf([agent]);
