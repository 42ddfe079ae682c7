// `npm run screenshots` captures the README's images, docs/images/screenshot-*.png, from a real run. It requires root, a
// Docker engine binary and Chromium (test/engine/support/install.sh, test/browser/install.sh). The images use the fonts
// from the packages fonts-inter and fonts-urw-base35 if they are installed.
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { bundle, launch } from '../bench/support/launch.mjs';

const root = fileURLToPath(new URL('../..', import.meta.url));
spawnSync(process.execPath, ['deploy/build/setup.mjs', '--build'], { cwd: root, stdio: 'inherit' });
launch(join(await bundle({ screenshots: 'test/browser/screenshots.ts' }), 'screenshots.mjs'));
