/**
 * Measures what a change costs a client agent, and how fast its rules follow the catalog. It runs on the agent's host and
 * prints its result as JSON. The arguments are those that main.ts passes.
 */
import { Resolver } from 'node:dns/promises';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { median } from '../support/stats.ts';

export interface ChurnResult {
  /** The times from sending an isolated change until it took effect. */
  readonly delaysMs: readonly number[];
  /** The CPU time of the agent and its child processes for an isolated change, without that of an idle agent. */
  readonly cpuMsPerChange: number;
  /** Their share of one core without changes, and with many. */
  readonly idleShare: number;
  readonly busyShare: number;
}

const [server = '', ownAddress = '', pid = '', ...numbers] = process.argv.slice(2);
const [existingNames = 0, names = 0, seconds = 0, changesPerSecond = 0] = numbers.map(Number);
const instancesPerName = 3;
const probePort = 9000;
/** The time within which a change must reach the kernel, in ms. */
const delayMsMax = 30_000;
/** The pause between two isolated changes, in ms. It exceeds the agent's pause between two batches. */
const isolationMs = 300;
/** The number of rounds into which the isolated changes and the idle time are divided. */
const isolatedRounds = 5;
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

/** Connects every 5 ms until the address accepts or refuses connections. */
async function until(address: string, wantsAccepted: boolean): Promise<void> {
  for (const startMs = performance.now(); performance.now() - startMs < delayMsMax; await sleep(5)) {
    const socket = connect(80, address);
    const isAccepted = await once(socket, 'connect').then(
      () => true,
      () => false,
    );
    socket.destroy();
    if (isAccepted === wantsAccepted) return;
  }
  throw new Error('the rule did not change');
}

/** Returns the user and system time of the agent and its finished children. The kernel counts in hundredths of a second. */
function cpuMs(): number {
  const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1]!.split(' ');
  return 10 * fields.slice(11, 15).reduce((sum, ticks) => sum + Number(ticks), 0);
}

/** Repeats a step for at least a duration. */
async function measure(
  durationMs: number,
  step: (count: number) => Promise<unknown>,
): Promise<{ cpu: number; ms: number; count: number }> {
  const [startMs, startCpu] = [performance.now(), cpuMs()];
  let count = 0;
  while (performance.now() - startMs < durationMs) await step(count++);
  return { cpu: cpuMs() - startCpu, ms: performance.now() - startMs, count };
}

createServer((socket) => socket.destroy())
  .listen(probePort)
  .unref();
const batch = 50;
for (let first = existingNames; first < names; first += batch) {
  const added = Array.from({ length: batch }, async (_, at) => {
    for (let instance = 0; instance < instancesPerName; instance++) {
      await register(`name${first + at}`, instance, 'passing');
    }
    await resolve(`name${first + at}`);
  });
  await Promise.all(added);
}
await register('probe', 0, 'passing');
const probe = await resolve('probe');

const busy = await measure(1000 * seconds, (count) => {
  const status = Math.floor(count / names) % 2 === 0 ? 'critical' : 'passing';
  return Promise.all([
    register(`name${count % names}`, existingNames === names ? 1 : 0, status),
    sleep(1000 / changesPerSecond),
  ]);
});
const delaysMs: number[] = [];
async function changeProbe(isPassing: boolean): Promise<void> {
  await sleep(isolationMs);
  const startMs = performance.now();
  await register('probe', 0, isPassing ? 'passing' : 'critical');
  await until(probe, isPassing);
  delaysMs.push(performance.now() - startMs);
}

// The agent renews each watch every two minutes. The names were added together, so all renewals fall into few rounds.
const rounds = [];
await changeProbe(false);
for (let round = 0; round < isolatedRounds; round++) {
  const roundMs = (1000 * seconds) / isolatedRounds;
  const isolated = await measure(roundMs, () => changeProbe(true).then(() => changeProbe(false)));
  // A refused call makes the agent watch more closely for 30 s, so the idle agent gets the same calls.
  const idle = await measure(roundMs, () => sleep(isolationMs).then(() => until(probe, false)));
  const idleShare = idle.cpu / idle.ms;
  rounds.push({ idleShare, cpuMsPerChange: (isolated.cpu - idleShare * isolated.ms) / (2 * isolated.count) });
}
const result: ChurnResult = {
  delaysMs,
  cpuMsPerChange: median(rounds.map(({ cpuMsPerChange }) => cpuMsPerChange)),
  idleShare: median(rounds.map(({ idleShare }) => idleShare)),
  busyShare: busy.cpu / busy.ms,
};
console.log(JSON.stringify(result));
