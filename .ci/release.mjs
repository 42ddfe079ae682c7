// Prepares a release: node .ci/release.mjs 0.2.0
//
// All tiers of the tests must have passed on the commit, in this checkout. They can run in parts (docs/testing.md).
//
// The script sets the version and adds the changes since the last tag to CHANGELOG.md. It writes the npm package, the
// images for amd64 and arm64 (if Docker is installed), the SBOM and checksums to release/. It does not commit, tag, push
// or publish, but prints the commands for those steps. Arguments after the version are passed to `docker buildx build`,
// for example `--builder=NAME` or `--build-arg NODE_IMAGE=…`.
import { execFileSync, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  copyFileSync,
  cpSync,
  existsSync,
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
const platforms = 'linux/amd64,linux/arm64';
/** Maps each target of the Dockerfile to the name of its image. */
const images = { agent: 'portolan', registrator: 'portolan-registrator', compat: 'portolan-compat' };
const notPacked = new Set(['node_modules', '.git', '.cache', 'release']);

const run = (command, ...args) => execFileSync(command, args, { cwd: root, encoding: 'utf8' }).trim();
const runWithOutput = (command, ...args) => execFileSync(command, args, { cwd: root, stdio: 'inherit' });
function fail(message) {
  console.error(`==> ${message}`);
  process.exit(1);
}

const [version = '', ...imageOptions] = process.argv.slice(2);
if (!/^\d+\.\d+\.\d+(-[\w.]+)?$/.test(version)) fail('Name the version: node .ci/release.mjs 0.2.0');
if (run('git', 'status', '--porcelain') !== '') fail('There are changes that are not committed: git status');
const tag = `v${version}`;
if (run('git', 'tag', '--list', tag) !== '') fail(`${tag} exists already`);

runWithOutput(process.execPath, 'deploy/build/setup.mjs');
const missingRuns = run(process.execPath, 'test/run.mjs', '--missing');
if (missingRuns !== '') {
  fail(`These tests have not passed on this commit. Run them without any PORTOLAN_ variable:
${missingRuns
  .split(' ')
  .map((name) => `      .ci/run ${name}`)
  .join('\n')}`);
}

/** Returns the commit subjects since the last tag. The maintainer reduces them to the user-visible changes. */
function changes() {
  const { status, stdout } = spawnSync('git', ['describe', '--tags', '--abbrev=0'], { cwd: root, encoding: 'utf8' });
  const range = status === 0 ? [`${stdout.trim()}..HEAD`] : [];
  return run('git', 'log', '--no-merges', '--reverse', '--format=- %s', ...range);
}

const changelog = join(root, 'CHANGELOG.md');
const title = '# Changes\n';
const previousEntries = existsSync(changelog) ? readFileSync(changelog, 'utf8').slice(title.length) : '';
const day = new Date().toISOString().slice(0, 10);
writeFileSync(changelog, `${title}\n## ${version} (${day})\n\n${changes()}\n${previousEntries}`);

runWithOutput('npm', 'version', version, '--no-git-tag-version', '--allow-same-version');
runWithOutput(process.execPath, 'deploy/build/setup.mjs', '--build');

rmSync(out, { recursive: true, force: true });
mkdirSync(out);
// The package is created from a copy without node_modules. npm would otherwise add the dependencies from there,
// although dist/ already contains them.
const staging = mkdtempSync(join(tmpdir(), 'portolan-release-'));
cpSync(root, staging, { recursive: true, filter: (path) => !notPacked.has(relative(root, path)) });
runWithOutput('npm', 'pack', '--silent', '--pack-destination', out, staging);
rmSync(staging, { recursive: true });
copyFileSync(join(root, 'dist', 'contents.cdx.json'), join(out, `portolan-${version}.cdx.json`));
if (spawnSync('docker', ['buildx', 'version']).status === 0) {
  for (const [target, name] of Object.entries(images)) {
    const output = `--output=type=oci,dest=${join(out, `${name}-${version}.oci.tar`)}`;
    const buildArgs = ['--platform', platforms, '--target', target, '--tag', `${name}:${version}`, output];
    const built = spawnSync('docker', ['buildx', 'build', ...buildArgs, ...imageOptions, '.'], {
      cwd: root,
      stdio: 'inherit',
    });
    if (built.status !== 0) {
      fail(`Building ${name} for ${platforms} failed. A multi-platform build needs the containerd image store
    ("features": { "containerd-snapshotter": true } in daemon.json) or a separate builder (docker buildx create --use).
    It also needs QEMU: apt install qemu-user-static binfmt-support`);
    }
  }
} else {
  console.log('==> Skipping the images, because docker buildx is not installed');
}
const sums = readdirSync(out)
  .sort()
  .map(
    (name) =>
      `${createHash('sha256')
        .update(readFileSync(join(out, name)))
        .digest('hex')}  ${name}\n`,
  );
writeFileSync(join(out, 'SHA256SUMS'), sums.join(''));

console.log(`
==> release/ has ${readdirSync(out).join(', ')}
    Shorten CHANGELOG.md to what users notice. Then:
      git add -A && git commit -m "Release ${version}" && git tag -a ${tag} -m "${version}" && git push --follow-tags
      npm publish ./release/portolan-${version}.tgz`);
