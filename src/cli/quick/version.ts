import { version } from '../commands/version.ts';
import { processOf } from '../process.ts';

export const runProcess = processOf([version]);
