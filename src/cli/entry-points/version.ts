import { version } from '../commands/version.ts';
import { createEntryPoint } from '../process-main.ts';

export const runProcess = createEntryPoint([version]);
