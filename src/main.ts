// The entry point of the process. V8 compiles only this file at each start. The rest of the program is loaded from V8's
// cache of compiled code (see chunk-loader.ts).
import { codeCacheControl } from './platform/runtime/chunk-loader.ts';

void import('./cli/process-main.ts').then(({ runProcess }) => runProcess(codeCacheControl));
