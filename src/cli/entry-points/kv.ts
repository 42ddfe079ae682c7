import { kvDelete } from '../commands/kv-delete.ts';
import { kvGet } from '../commands/kv-get.ts';
import { kvPut } from '../commands/kv-put.ts';
import { createEntryPoint } from '../process-main.ts';

export const runProcess = createEntryPoint([kvDelete, kvGet, kvPut]);
