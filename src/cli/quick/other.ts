// For all other words: their commands come with the table.
import { processOf } from '../process.ts';

export const runProcess = processOf([]);
