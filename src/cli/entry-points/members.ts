import { members } from '../commands/members.ts';
import { createEntryPoint } from '../process-main.ts';

export const runProcess = createEntryPoint([members]);
