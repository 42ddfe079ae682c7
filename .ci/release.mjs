// Builds the npm package, its SBOM and their checksums into release/: node .ci/release.mjs [VERSION]
//
// A given version must be that of package.json. The script changes no tracked file and publishes nothing, so it can be
// repeated. The workflow of a release tag runs it after all tiers have passed (.github/testing.md).
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  copyFileSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('..', import.meta.url));
const out = join(root, 'release');
const notPacked = new Set(['node_modules', '.git', '.cache', 'release']);

function fail(message) {
  console.error(`==> ${message}`);
  process.exit(1);
}

/** Returns the output of a command, and ends the script if the command fails. */
function run(command, ...args) {
  const { status, stdout } = spawnSync(command, args, { cwd: root, encoding: 'utf8', stdio: ['ignore', 'pipe', 2] });
  if (status !== 0) fail(`This command failed: ${command} ${args.join(' ')}`);
  return stdout;
}

/** npm would add the dependencies from node_modules, although dist/ already contains them, so it packs a copy without. */
function pack() {
  const staging = mkdtempSync(join(tmpdir(), 'portolan-release-'));
  process.on('exit', () => rmSync(staging, { recursive: true, force: true }));
  cpSync(root, staging, { recursive: true, filter: (path) => !notPacked.has(relative(root, path)) });
  run('npm', 'pack', '--loglevel=error', '--pack-destination', out, staging);
}

function checksumLine(name) {
  const content = readFileSync(join(out, name));
  return `${createHash('sha256').update(content).digest('hex')}  ${name}\n`;
}

const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
const [requested = version] = process.argv.slice(2);
if (requested !== version) {
  fail(
    `package.json has the version ${version}, not ${requested}. Set it with "npm version VERSION --no-git-tag-version".`,
  );
}
if (run('git', 'status', '--porcelain') !== '') fail('There are changes that are not committed: git status');

rmSync(out, { recursive: true, force: true });
run(process.execPath, 'deploy/build/setup.mjs', '--build');
mkdirSync(out);
pack();
copyFileSync(join(root, 'dist', 'contents.cdx.json'), join(out, `portolan-${version}.cdx.json`));
writeFileSync(join(out, 'SHA256SUMS'), readdirSync(out).toSorted().map(checksumLine).join(''));
console.log(`==> release/ has ${readdirSync(out).join(', ')}`);
