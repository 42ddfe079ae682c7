// The first code of the process, and all that V8 compiles anew at each start: the rest comes back compiled (chunk-loader.ts).
import { partFor } from './cli/entry-points/index.ts';
import { keepCompiled } from './platform/runtime/chunk-loader.ts';

void partFor(process.argv[2]).then(({ runProcess }) => runProcess(keepCompiled));
