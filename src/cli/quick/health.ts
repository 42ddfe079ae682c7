import { health } from '../commands/health.ts';
import { processOf } from '../process.ts';

export const runProcess = processOf([health]);
