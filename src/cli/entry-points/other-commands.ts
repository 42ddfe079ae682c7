// The entry point for all other commands, which are loaded with the command table.
import { createEntryPoint } from '../process-main.ts';

export const runProcess = createEntryPoint([]);
