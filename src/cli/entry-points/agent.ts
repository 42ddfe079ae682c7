import { agent } from '../commands/agent.ts';
import { createEntryPoint } from '../process-main.ts';

export const runProcess = createEntryPoint([agent]);
