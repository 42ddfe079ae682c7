import { health } from '../commands/health.ts';
import { processOf } from '../process-main.ts';

export const runProcess = processOf([health]);
