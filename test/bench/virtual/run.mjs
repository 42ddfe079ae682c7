// `npm run bench:virtual [-- --quick]`: builds the agent and runs the benchmark.
import { join } from 'node:path';
import { bundle, copyOfAgent, launch } from '../support/launch.mjs';

const agent = copyOfAgent('portolan-virtual.js');
const folder = await bundle({ virtual: 'test/bench/virtual/main.ts', churn: 'test/bench/virtual/churn-process.ts' });
launch(join(folder, 'virtual.mjs'), { env: { PORTOLAN_BUNDLE: agent } });
