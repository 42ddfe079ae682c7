// Implements `npm run dev`, which runs `agent -dev` and rebuilds and restarts it when a source file changes. Further
// arguments are passed to the agent, except `--inspect…`, which is passed to Node.js.
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { watch } from 'node:fs';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('../..', import.meta.url));
/** The delay before a rebuild, in ms. It merges the several file events that an editor causes with one save. */
const debounceMs = 100;

const args = process.argv.slice(2);
const nodeArgs = args.filter((arg) => arg.startsWith('--inspect'));
const agentArgs = args.filter((arg) => !nodeArgs.includes(arg));
let agent;

async function stopAgent() {
  if (agent?.kill('SIGTERM')) await once(agent, 'exit');
}

async function restart() {
  const { status } = spawnSync(process.execPath, ['deploy/build/setup.mjs', '--build'], {
    cwd: root,
    stdio: 'inherit',
  });
  // If the build failed, the previous agent keeps running until a later build succeeds.
  if (status !== 0) return;
  await stopAgent();
  const command = [...nodeArgs, 'dist/portolan.js', 'agent', '-dev', ...agentArgs];
  agent = spawn(process.execPath, command, { cwd: root, stdio: 'inherit' });
}

let latest = restart();
let debounce;
watch(`${root}/src`, { recursive: true }, () => {
  clearTimeout(debounce);
  debounce = setTimeout(() => void (latest = latest.then(restart)), debounceMs);
});
for (const signal of ['SIGINT', 'SIGTERM']) {
  process.once(signal, () => void latest.then(stopAgent).then(() => process.exit()));
}
