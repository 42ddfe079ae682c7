// The first code of the process, and all that V8 compiles anew at each start: the rest comes back compiled (load-part.ts).
import { partFor } from './cli/quick/index.ts';
import { keepCompiled } from './node/load-part.ts';

void partFor(process.argv[2]).then(({ runProcess }) => runProcess(keepCompiled));
