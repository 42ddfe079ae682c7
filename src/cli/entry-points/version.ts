import { version } from '../commands/version.ts';
import { processOf } from '../process-main.ts';

export const runProcess = processOf([version]);
