// `npm run screenshots` captures the README's images, docs/images/screenshot-*.png, from three agents with mock Docker
// engines (test/browser/stack/). `npm run screenshots -- FOLDER [PATH...]` instead captures the main pages, or the
// given paths below /ui/, in light mode, in dark mode and at a width of 360 px.
//
// It requires Chromium (test/browser/install.sh) and nft, and runs in a new network namespace, so that the agents can use the
// default ports. The images use the fonts from the packages fonts-inter and fonts-urw-base35 if they are installed.
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('../..', import.meta.url));
const options = { cwd: root, stdio: 'inherit' };
if (process.env.PORTOLAN_TEST_BUNDLE === undefined) {
  spawnSync(process.execPath, ['deploy/build/setup.mjs', '--build'], options);
}
const script = join(root, 'test/browser/screenshots.ts');
// In a user namespace, newer kernels refuse the rules for private ports, and each page then shows that problem.
const user = process.getuid() === 0 ? [] : ['--map-root-user'];
const command = ['--net', ...user, process.execPath, script, ...process.argv.slice(2)];
const env = { PORTOLAN_TEST_BUNDLE: join(root, 'dist', 'portolan.js'), ...process.env };
process.exit(spawnSync('unshare', command, { ...options, env }).status ?? 1);
