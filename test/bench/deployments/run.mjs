// `npm run bench:deployments [-- --quick]`: builds the agent and runs the benchmark.
import { join } from 'node:path';
import { bundle, copyOfAgent, launch } from '../support/launch.mjs';

const agent = copyOfAgent('portolan-deployments.js');
const folder = await bundle({ deployments: 'test/bench/deployments/main.ts' });
launch(join(folder, 'deployments.mjs'), { env: { PORTOLAN_BUNDLE: agent } });
