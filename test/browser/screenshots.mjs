// `npm run screenshots`: makes the pictures of the README, docs/screenshot-*.png, of a real run. Needs root, a Docker
// engine's program and Chromium (test/engine/support/install.sh, test/browser/install.sh); the fonts of the picture are
// those of packages fonts-inter and fonts-urw-base35 where they are installed.
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { bundle, launch } from '../bench/support/launch.mjs';

const root = fileURLToPath(new URL('../..', import.meta.url));
spawnSync(process.execPath, ['deploy/build/setup.mjs', '--build'], { cwd: root, stdio: 'inherit' });
// Two folders deep, as the helpers expect it who look for dist/.
const out = join(root, '.cache', 'screenshots');
launch(join(await bundle({ screenshots: 'test/browser/screenshots.ts' }, out), 'screenshots.mjs'));
