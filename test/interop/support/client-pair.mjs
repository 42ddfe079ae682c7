// Starts a client agent and a Consul server in place of the single agent that a recorded scenario expects. The
// arguments are the client's command, followed by the scenario's agent arguments. $PAIR_CONSUL is the Consul binary.
import { spawn } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePort } from '../../helpers/free-ports.mjs';

const argv = process.argv.slice(2);
const start = argv.indexOf('agent');
const [program, ...first] = argv.slice(0, start);
const config = JSON.parse(readFileSync(argv[argv.indexOf('-config-file') + 1], 'utf8'));
/** All arguments except -dev, -config-file and -data-dir. */
const others = argv
  .slice(start + 1)
  .filter(
    (word, at, all) => word !== '-dev' && ![word, all[at - 1]].some((one) => /^-(config-file|data-dir)$/.test(one)),
  );
const directory = mkdtempSync(join(tmpdir(), 'portolan-pair-'));

function without(names) {
  return Object.fromEntries(Object.entries(config).filter(([name]) => !names.includes(name)));
}

function write(name, content) {
  const path = join(directory, name);
  writeFileSync(path, JSON.stringify(content));
  return path;
}

const ports = {};
for (const name of ['http', 'server', 'serf_lan', 'serf_wan']) ports[name] = await freePort();
const server = write('server.json', {
  ...without(['node_name', 'node_id', 'node_meta', 'services', 'checks', 'watches', 'bootstrap_expect']),
  node_name: 'pair-server',
  // With the timing of dev mode, the server would declare the client failed after a pause of less than one second.
  gossip_lan: { probe_interval: '1s', probe_timeout: '500ms', suspicion_mult: 8 },
  ports: { ...ports, dns: -1, grpc: -1 },
});
const client = write('client.json', {
  ...without(['server', 'bootstrap', 'bootstrap_expect', 'ui']),
  data_dir: join(directory, 'data'),
  ports: { ...config.ports, server: ports.server },
  retry_join: [`127.0.0.1:${ports.serf_lan}`],
  retry_interval: '1s',
});
const children = [
  spawn(process.env.PAIR_CONSUL, ['agent', '-dev', '-config-file', server], { stdio: 'ignore' }),
  spawn(program, [...first, 'agent', '-config-file', client, ...others], { stdio: 'inherit' }),
];

let ended = false;
async function end() {
  if (ended) return;
  ended = true;
  const gone = children.map(async (child) => {
    if (child.exitCode === null && child.signalCode === null) await new Promise((done) => child.once('exit', done));
  });
  for (const child of children) child.kill('SIGKILL');
  await Promise.all(gone);
  rmSync(directory, { recursive: true, force: true });
  process.exit(0);
}
for (const signal of ['SIGTERM', 'SIGINT']) process.on(signal, () => void end());
for (const child of children) child.once('exit', () => void end());
