import { health } from '../commands/health.ts';
import { createEntryPoint } from '../process-main.ts';

export const runProcess = createEntryPoint([health]);
