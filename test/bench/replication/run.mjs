// `npm run bench:replication [-- --tokens N --policies N --rounds N --peers portolan,consul]`: builds the agent and the bench, and starts it.
// Without flags it writes results/replication.md.
// On a machine that others use, `echo -12 > /proc/self/autogroup` (root) lets the shell's programs go first.
import { join } from 'node:path';
import { bundle, copyOfAgent, launch } from '../support/launch.mjs';

const agent = copyOfAgent('portolan-replication.js');
const folder = await bundle({ replication: 'test/bench/replication/main.ts' });
// Certificates need it before their packages, which the bundle loads at once.
launch(join(folder, 'replication.mjs'), { flags: ['--import=reflect-metadata'], env: { PORTOLAN_BUNDLE: agent } });
