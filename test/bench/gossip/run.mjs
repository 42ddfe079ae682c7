// `npm run bench:gossip [-- --only growth|lifeguard|member] [--quick]`: bundles and runs the benchmark. The heap limit
// is high because thousands of members in one process hold millions of records.
import { join } from 'node:path';
import { bundle, launch } from '../support/launch.mjs';

const folder = await bundle({
  gossip: 'test/bench/gossip/main.ts',
  'gossip-member': 'test/bench/gossip/member-process.ts',
});
launch(join(folder, 'gossip.mjs'), { flags: ['--max-old-space-size=16000', '--max-semi-space-size=256'] });
