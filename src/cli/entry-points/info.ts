import { info } from '../commands/info.ts';
import { createEntryPoint } from '../process-main.ts';

export const runProcess = createEntryPoint([info]);
