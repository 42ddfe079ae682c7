import { members } from '../commands/members.ts';
import { processOf } from '../process-main.ts';

export const runProcess = processOf([members]);
