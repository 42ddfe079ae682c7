// Tests the manual as a new user would, in empty folders and without root. `run.mjs pages` runs the commands in the
// README and docs/ from a clone, and `run.mjs packages` installs Portolan from git and from tarballs. When started as
// root, it switches to an unprivileged user and runs the agents in a separate network namespace, because they use the
// default ports. It requires git, npm, dig, zsh and the npm registry. The blocks of one page share a shell and a running
// agent. The marker before each block specifies how it is run (manual-blocks.mjs).
import { spawn, spawnSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { commandBlocks } from '../helpers/manual-blocks.mjs';

const repository = fileURLToPath(new URL('../..', import.meta.url));
const pasteIntoZsh = join(repository, 'test/helpers/paste-into-zsh.sh');
/** The UID and GID of the standard unprivileged account. */
const unprivilegedId = 65_534;
const isRoot = process.getuid() === 0;
/** The timeout of one step, in ms. Installing packages is slow on a shared machine. */
const stepMsMax = 400_000;
const startMsMax = 120_000;

const asUnprivileged = ['setpriv', `--reuid=${unprivilegedId}`, `--regid=${unprivilegedId}`, '--clear-groups', '--'];
const [subject = 'pages'] = process.argv.slice(2);
const home = process.env.MANUAL_HOME ?? mkdtempSync(join(tmpdir(), 'portolan-manual-'));
const prefix = join(home, 'npm');
const clone = join(home, 'clone');
const env = {
  HOME: home,
  PATH: `${join(prefix, 'bin')}:${process.env.PATH}`,
  LANG: 'C.UTF-8',
  npm_config_prefix: prefix,
  // npm would otherwise look for its global configuration, which holds the registry settings, below the new prefix.
  npm_config_globalconfig: spawnSync('npm', ['config', 'get', 'globalconfig'], { encoding: 'utf8' }).stdout.trim(),
  npm_config_update_notifier: 'false',
  // The socket does not exist, so the agents cannot register any real containers.
  DOCKER_HOST: 'unix:///nonexistent/docker.sock',
};

const emptyFolder = (name) => mkdtempSync(join(home, `${name}-`));

/** Pastes a script into zsh as the unprivileged user and prints the result. The script's output is shown on failure. */
function step(what, script, { cwd = emptyFolder('step'), expected = /^/, prints = [] } = {}) {
  const started = Date.now();
  const { status, stdout, stderr } = spawnSync(pasteIntoZsh, [script], {
    cwd,
    env,
    encoding: 'utf8',
    timeout: stepMsMax,
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  // A command that writes a file to standard output prints its messages to standard error.
  const isGood = status === 0 && expected.test(stdout) && prints.every((text) => (stdout + stderr).includes(text));
  console.log(`${isGood ? 'ok    ' : 'FAILED'} ${what} (${((Date.now() - started) / 1000).toFixed(0)} s)`);
  if (isGood) return;
  console.log(`$ ${script}\n${stdout}${stderr}exit code ${status}, expected ${[expected, ...prints].join(', ')}`);
  process.exitCode = 1;
}

const version = /^Portolan v\d/m;

function installations() {
  const address = `git+file://${clone}`;
  step('npm install -g from git, and the first use', `npm install -g ${address} && portolan version`, {
    expected: version,
  });
  const installed = join(prefix, 'lib/node_modules/portolan');
  step(
    'a tarball, with scripts blocked',
    `tarball=$(npm pack --silent ${installed})
     npm install --ignore-scripts "./$tarball" && npx --no-install portolan version`,
    { expected: version },
  );
  step('a tarball of a fresh clone contains the build inputs', `npm pack --dry-run ${clone} 2>&1`, {
    expected: /deploy\/portolan\.cjs[^]*src\/main\.ts/,
  });
  step('npm uninstall -g', 'npm uninstall -g portolan && ! command -v portolan');
}

/** The namespace of this part has no network access. */
function offlineInstallation() {
  const blocks = commandBlocks(readFileSync(join(clone, 'docs/installation.md'), 'utf8'));
  const [pack, install] = ['npm pack', '--offline'].map((text) => blocks.find(({ code }) => code.includes(text)).code);
  const folder = emptyFolder('offline');
  step('pack a built clone', `${pack}\nmv portolan-*.tgz ${folder}`, { cwd: clone });
  step('install that package without network access', `${install}\nnpm uninstall -g portolan`, {
    cwd: folder,
    expected: version,
  });
}

/** Starts the agent `command`, runs `work` once the agent has a leader, and then stops the agent. */
async function withAgent(command, cwd, work) {
  const agent = spawn('sh', ['-c', command], { cwd, env, detached: true, stdio: ['ignore', 'pipe', 'pipe'] });
  const output = [];
  for (const stream of [agent.stdout, agent.stderr]) stream.on('data', (chunk) => output.push(chunk));
  const ended = new Promise((resolve) => agent.on('close', resolve));
  const until = Date.now() + startMsMax;
  const hasLeader = async () =>
    fetch('http://localhost:8500/v1/status/leader').then(
      async (response) => (await response.text()).length > 4,
      () => false,
    );
  while (!(await hasLeader())) {
    if (agent.exitCode !== null || Date.now() > until) {
      console.log(`FAILED ${command}\n${Buffer.concat(output).toString()}`);
      process.exitCode = 1;
      break;
    }
    await sleep(200);
  }
  if (agent.exitCode === null) {
    work();
    process.kill(-Number(agent.pid), 'SIGTERM');
  }
  await ended;
}

async function runFromSource() {
  const [start, install, prepareEcs] = ['README.md', 'docs/installation.md', 'ecs/README.md'].map(
    (page) =>
      commandBlocks(readFileSync(join(clone, page), 'utf8')).find(({ detail }) => detail === 'test/manual/run.mjs')
        .code,
  );
  // There is no Docker engine here, so `ps` exits with 2.
  const commands = `${install}\nportolan ps || [ $? = 2 ]`;
  const folder = emptyFolder('first');
  // The clone is copied to reuse its installed packages.
  const script = `cp -r ${clone} portolan && cd portolan\n${start}`;
  await withAgent(script, folder, () => {
    step('README: run from source', commands, { cwd: join(folder, 'portolan'), expected: /Docker daemon/ });
  });
  step('ecs/README.md: the preparation', `${prepareEcs}\nls template.yaml && portolan version`, {
    cwd: join(folder, 'portolan'),
    expected: version,
  });
}

/** `scripts` maps each marker to a function that returns the shell input for a block. */
const verbatim = ({ code }) => code;
const scripts = {
  'run prints': verbatim,
  'run beside': verbatim,
  'run for': ({ code, detail }) => `timeout ${parseInt(detail, 10)} sh -e <<'BLOCK' || [ $? = 124 ]\n${code}\nBLOCK`,
};

async function pages() {
  const docs = join(clone, 'docs');
  for (const name of readdirSync(docs, { recursive: true, encoding: 'utf8' }).filter((file) => file.endsWith('.md'))) {
    const blocks = commandBlocks(readFileSync(join(docs, name), 'utf8')).filter(({ mark }) => mark in scripts);
    if (blocks.length === 0) continue;
    const agent = blocks.find(({ mark }) => mark === 'run beside')?.detail;
    await withAgent(agent ?? 'portolan agent -dev', emptyFolder('agent'), () => {
      const script = blocks.map((block) => scripts[block.mark](block)).join('\n');
      const prints = blocks.filter(({ mark }) => mark === 'run prints').map(({ detail }) => detail);
      step(`docs/${name}: ${blocks.length} blocks`, script, { prints });
    });
  }
}

if (process.env.MANUAL_PART === undefined) {
  const cloned = spawnSync('git', ['clone', '-q', repository, clone], { stdio: 'inherit' });
  if (cloned.status !== 0) process.exit(1);
  if (isRoot) spawnSync('chown', ['-R', `${unprivilegedId}:${unprivilegedId}`, home]);
  const self = [process.execPath, join(clone, 'test/manual/run.mjs'), subject];
  const parts = {
    online: isRoot ? [...asUnprivileged, ...self] : self,
    offline: isRoot
      ? ['unshare', '--net', 'sh', '-c', 'ip link set lo up && exec "$@"', 'sh', ...asUnprivileged, ...self]
      : self,
  };
  for (const [part, [command, ...args]] of Object.entries(parts)) {
    const { status } = spawnSync(command, args, {
      env: { PATH: process.env.PATH, MANUAL_HOME: home, MANUAL_PART: part },
      stdio: 'inherit',
    });
    if (status !== 0) process.exitCode = 1;
  }
  rmSync(home, { recursive: true, force: true });
} else if (process.env.MANUAL_PART === 'online') {
  if (subject === 'packages') installations();
  // This is the first step of `npm start`. It runs here because later steps may have no access to the registry.
  step('install the packages and build the checkout', 'node deploy/build/setup.mjs --build', { cwd: clone });
} else if (subject === 'packages') {
  offlineInstallation();
} else {
  await runFromSource();
  await pages();
}
