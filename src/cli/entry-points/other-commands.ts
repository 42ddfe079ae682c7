// For all other words: their commands come with the table.
import { processOf } from '../process-main.ts';

export const runProcess = processOf([]);
