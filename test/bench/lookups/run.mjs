// `npm run bench:lookups [-- --quick] [--only ROW]`: builds the agent and runs the benchmark.
import { join } from 'node:path';
import { bundle, copyOfAgent, launch } from '../support/launch.mjs';

const agent = copyOfAgent('portolan-lookups.js');
const folder = await bundle({ lookups: 'test/bench/lookups/main.ts' });
launch(join(folder, 'lookups.mjs'), { env: { PORTOLAN_BUNDLE: agent } });
