import { info } from '../commands/info.ts';
import { processOf } from '../process.ts';

export const runProcess = processOf([info]);
