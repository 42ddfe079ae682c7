// Uses an agent without any credential, as a client in this network namespace could: over HTTP, over RPC, and by joining
// its gossip. Its arguments are the addresses to try, and it prints one line for each kind of access that it has got.
// It is a separate program because it runs in the namespace of a container or of another host.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { connect } from 'node:net';
import { join } from 'node:path';

/** A firewall drops packets without a response, and the kernel completes any other connection at once (ms). */
const connectMsMax = 3_000;
/** The second copy of an example publishes its API on 8510. */
const httpPorts = [8500, 8510];
const rpcPort = 8300;
const [lanPort, wanPort] = [8301, 8302];
/** The ports of this program's own agent, which differ from those of any agent in the same namespace. */
const ownPorts = { http: 18_500, server: 18_300, 'serf-lan': 18_301, 'serf-wan': 18_302, dns: -1, grpc: -1 };

const requests = {
  key: [
    ['GET', 'kv/outside'],
    ['GET', 'snapshot'],
  ],
  token: [['GET', 'acl/tokens']],
  report: ['agent/self', 'agent/registrator', 'agent/timeline', 'agent/metrics', 'internal/ui/hosts'].map((path) => [
    'GET',
    path,
  ]),
  change: [
    ['PUT', 'kv/outside', 'written'],
    ['PUT', 'agent/service/register', { Name: 'outside' }],
    ['PUT', 'catalog/register', { Node: 'outside', Address: '192.0.2.1' }],
    ['PUT', 'event/fire/outside'],
  ],
  lookup: [['GET', 'catalog/services']],
};

/** Returns the local address of a connection, or undefined if none can be opened. */
async function localAddressFor(address, port) {
  const socket = connect(port, address);
  try {
    await once(socket, 'connect', { signal: AbortSignal.timeout(connectMsMax) });
    return socket.localAddress;
  } catch {
    return undefined;
  } finally {
    socket.destroy();
  }
}

/**
 * Only a refusal or a list that was filtered to nothing counts as denied. An agent without ACLs has no tokens, and
 * responds to a request for them with 401.
 */
async function isPermitted(endpoint, [method, path, body]) {
  const response = await fetch(`http://${endpoint}/v1/${path}`, { method, body: body && JSON.stringify(body) });
  const text = await response.text();
  return ![401, 403].includes(response.status) && !/^\[\]|"hosts":\s*\[\]/.test(text);
}

async function useHttp(endpoint) {
  for (const [kind, list] of Object.entries(requests)) {
    const results = await Promise.all(list.map((request) => isPermitted(endpoint, request)));
    if (results.includes(true)) console.log(`${kind} at ${endpoint}`);
  }
}

async function useRpc(address) {
  const { callOnce, createRpcDialer, selectors, serverMethods } = await import('../../../src/cluster/rpc/index.ts');
  const { TcpNetwork } = await import('../../../src/platform/net/tcp-network.ts');
  const { SystemClock } = await import('../../../src/platform/system-clock.ts');
  const dial = createRpcDialer({ network: new TcpNetwork(), tls: null });
  const stream = await dial({ name: 'server', datacenter: 'dc1', address, port: rpcPort }, selectors.rpc);
  // This call needs no token, so it shows whether the port accepts the caller at all. The port also carries Raft.
  const method = { name: 'Status.Leader', ...serverMethods['Status.Leader'] };
  await callOnce(stream, method, {}, { clock: new SystemClock() }).then(
    () => console.log(`rpc at ${address}:${rpcPort}`),
    () => undefined,
  );
}

async function joinGossip(targets) {
  const flags = Object.entries(ownPorts).map(([name, port]) => `-${name}-port=${port}`);
  const bundle = join(import.meta.dirname, '../../../dist/portolan.js');
  const agent = spawn(
    process.execPath,
    [bundle, 'agent', '-dev', '-registrator=false', '-node=outside', `-bind=${targets[0].local}`, ...flags],
    { env: { DOCKER_HOST: 'unix:///nonexistent' }, stdio: ['ignore', 'pipe', 'inherit'] },
  );
  const exited = once(agent, 'exit');
  try {
    let output = '';
    await new Promise((resolve, reject) => {
      agent.stdout.on('data', (chunk) => (output += chunk).includes('agent running') && resolve());
      agent.once('exit', () => reject(new Error(`the joining agent has exited:\n${output}`)));
    });
    for (const { address, port } of targets) {
      const url = `http://127.0.0.1:${ownPorts.http}/v1/agent/join/${address}:${port}${port === wanPort ? '?wan=1' : ''}`;
      if ((await fetch(url, { method: 'PUT' })).ok) console.log(`gossip at ${address}:${port}`);
    }
  } finally {
    agent.kill('SIGKILL');
    await exited;
  }
}

const candidates = process.argv
  .slice(2)
  .flatMap((address) => [...httpPorts, rpcPort, lanPort, wanPort].map((port) => ({ address, port })));
const locals = await Promise.all(candidates.map(({ address, port }) => localAddressFor(address, port)));
const open = candidates.flatMap((each, index) =>
  locals[index] === undefined ? [] : { ...each, local: locals[index] },
);

for (const { address, port } of open) {
  if (httpPorts.includes(port)) await useHttp(`${address}:${port}`);
  if (port === rpcPort) await useRpc(address);
}
const gossipTargets = open.filter(({ port }) => port === lanPort || port === wanPort);
if (gossipTargets.length > 0) await joinGossip(gossipTargets);
