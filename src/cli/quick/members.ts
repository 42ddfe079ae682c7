import { members } from '../commands/members.ts';
import { processOf } from '../process.ts';

export const runProcess = processOf([members]);
