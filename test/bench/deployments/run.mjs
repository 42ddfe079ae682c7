// `npm run bench:deployments [-- --quick]`: builds the agent and runs the benchmark.
import { join } from 'node:path';
import { bundle, copyOfAgent, launch } from '../support/launch.mjs';

const agent = copyOfAgent('portolan-deployments.js');
// The test helpers find downloaded programs by a path relative to their own file, so the bundle is written to a folder
// that is, like theirs, three levels below the repository root.
const folder = await bundle({ deployments: 'test/bench/deployments/main.ts' }, join(agent, '..', 'deployments'));
launch(join(folder, 'deployments.mjs'), { env: { PORTOLAN_BUNDLE: agent } });
