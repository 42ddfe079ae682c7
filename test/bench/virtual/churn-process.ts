/**
 * Measures how fast a client agent's rules follow the catalog while services change. It runs on the agent's host and
 * prints its result as JSON. The arguments are those that main.ts passes.
 */
import { Resolver } from 'node:dns/promises';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';

export interface ChurnResult {
  readonly delaysMs: readonly number[];
  /** The CPU time of the agent and of its `nft` processes, as a share of one core. */
  readonly cpuShare: number;
}

const [server = '', ownAddress = '', pid = '', ...numbers] = process.argv.slice(2);
const [names = 0, seconds = 0, changesPerSecond = 0] = numbers.map(Number);
const instancesPerName = 3;
const probePort = 9000;
/** The time within which a change must reach the kernel, in ms. */
const delayMsMax = 30_000;
const resolver = new Resolver();
resolver.setServers(['127.0.0.1:8600']);

async function register(name: string, instance: number, Status: string): Promise<void> {
  const ID = `${name}-${instance}`;
  const Service = { ID, Service: name, Address: ownAddress, Port: probePort + instance };
  const body = { Node: `node-${instance}`, Address: ownAddress, Service, Check: { Name: ID, ServiceID: ID, Status } };
  const response = await fetch(`http://${server}:8500/v1/catalog/register`, {
    method: 'PUT',
    body: JSON.stringify(body),
  });
  if (!response.ok) throw new Error(await response.text());
  await response.arrayBuffer();
}

async function resolve(name: string): Promise<string> {
  return (await resolver.resolve4(`${name}.virtual.consul`))[0]!;
}

/** Connects every 5 ms until the address accepts or refuses connections. Returns how long that took, in ms. */
async function until(address: string, wantsAccepted: boolean): Promise<number> {
  for (const startMs = performance.now(); performance.now() - startMs < delayMsMax; await sleep(5)) {
    const socket = connect(80, address);
    const isAccepted = await once(socket, 'connect').then(
      () => true,
      () => false,
    );
    socket.destroy();
    if (isAccepted === wantsAccepted) return performance.now() - startMs;
  }
  throw new Error('the rule did not change');
}

/** Returns the user and system time of the agent and its finished children. The kernel counts in hundredths of a second. */
function cpuSeconds(): number {
  const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1]!.split(' ');
  return fields.slice(11, 15).reduce((sum, ticks) => sum + Number(ticks), 0) / 100;
}

createServer((socket) => socket.destroy())
  .listen(probePort)
  .unref();
const batch = 20;
for (let first = 0; first < names; first += batch) {
  const added = Array.from({ length: batch }, async (_, at) => {
    for (let instance = 0; instance < instancesPerName; instance++)
      await register(`name-${first + at}`, instance, 'passing');
    await resolve(`name-${first + at}`);
  });
  await Promise.all(added);
}
await register('probe', 0, 'passing');
const probe = await resolve('probe');

let changes = 0;
const churn = setInterval(() => {
  const round = Math.floor(changes / names);
  void register(`name-${changes++ % names}`, 0, round % 2 === 0 ? 'critical' : 'passing');
}, 1000 / changesPerSecond);
const [startMs, startCpu] = [performance.now(), cpuSeconds()];
const delaysMs: number[] = [];
while (performance.now() - startMs < 1000 * seconds) {
  await register('probe', 0, 'passing');
  await until(probe, true);
  await sleep(400 + 200 * Math.random());
  const failedMs = performance.now();
  await register('probe', 0, 'critical');
  await until(probe, false);
  delaysMs.push(performance.now() - failedMs);
  await sleep(300);
}
clearInterval(churn);
const result: ChurnResult = { delaysMs, cpuShare: (1000 * (cpuSeconds() - startCpu)) / (performance.now() - startMs) };
console.log(JSON.stringify(result));
