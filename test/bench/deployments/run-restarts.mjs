// `npm run bench:restarts [-- --baseline=BUNDLE]`: builds the agent and runs the benchmark.
import { join } from 'node:path';
import { bundle, copyOfAgent, launch } from '../support/launch.mjs';

const agent = copyOfAgent('portolan-restarts.js');
const folder = await bundle({ restarts: 'test/bench/deployments/restarts.ts' });
launch(join(folder, 'restarts.mjs'), { env: { PORTOLAN_BUNDLE: agent } });
