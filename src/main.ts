// The entry point of the process. V8 compiles only this file at each start, and the rest is loaded from the code cache
// (chunk-loader.ts).
import { loadEntryPoint } from './cli/entry-points/index.ts';
import { keepCompiled } from './platform/runtime/chunk-loader.ts';

void loadEntryPoint(process.argv[2]).then(({ runProcess }) => runProcess(keepCompiled));
