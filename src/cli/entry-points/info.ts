import { info } from '../commands/info.ts';
import { processOf } from '../process-main.ts';

export const runProcess = processOf([info]);
