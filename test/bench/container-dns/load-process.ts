/**
 * Runs in the host's network namespace. It is the upstream resolver and the clients, and prints its measurements as JSON.
 * The arguments are the duration of a round in seconds, the number of rounds, and `ADDRESS=PID` for each resolver.
 */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { setTimeout as pause } from 'node:timers/promises';
import packet, { type Answer } from 'dns-packet';
import { exactCpuMs } from '../support/cpu-time.ts';
import {
  type Measurement,
  queriesPerSecond,
  repeatedNames,
  upstreamPort,
  type Workload,
  workloads,
} from './workloads.ts';

const timeoutMs = 5000;
const slowResponseMs = 2500;
const tickMs = 10;
const [roundSeconds, rounds] = process.argv.slice(2, 4).map(Number) as [number, number];
const resolvers = process.argv.slice(4).map((text) => {
  const [address, pid] = text.split('=') as [string, string];
  return { address, pid: Number(pid) };
});

let upstreamQueries = 0;
const upstream = createSocket({ type: 'udp4', recvBufferSize: 1 << 21 }).bind(upstreamPort, '127.0.0.1');
upstream.on('message', (message, from) => {
  upstreamQueries++;
  const query = packet.decode(message);
  const { name } = query.questions![0]!;
  const answers: Answer[] = [{ type: 'A', name, ttl: 300, data: '192.0.2.1' }];
  const reply = packet.encode({ ...query, type: 'response', flags: packet.RECURSION_AVAILABLE, answers });
  const send = (): void => upstream.send(reply, from.port, from.address);
  if (name.endsWith('.slow.example.org')) setTimeout(send, slowResponseMs);
  else if (!name.endsWith('.silent.example.org')) send();
});
await once(upstream, 'listening');

/** Sends queries at a fixed rate from one address. Returns how many got no address within the timeout. */
async function send(from: string, to: string, perSecond: number, nameOf: (at: number) => string): Promise<number> {
  const socket = createSocket({ type: 'udp4', recvBufferSize: 1 << 21 }).bind(0, from);
  const count = perSecond * roundSeconds;
  let resolve: () => void;
  const allResponded = new Promise<void>((done) => (resolve = done));
  let [responses, addresses] = [0, 0];
  socket.on('message', (reply) => {
    if (packet.decode(reply).answers?.[0]?.type === 'A') addresses++;
    if (++responses === count) resolve();
  });
  for (let id = 0; id < count; id++) {
    const questions = [{ type: 'A', name: nameOf(id) } as const];
    socket.send(packet.encode({ type: 'query', id, flags: packet.RECURSION_DESIRED, questions }), 53, to);
    const ticks = Math.floor(((id + 1) * 1000) / tickMs / perSecond) - Math.floor((id * 1000) / tickMs / perSecond);
    if (ticks > 0) await pause(ticks * tickMs);
  }
  await Promise.race([allResponded, pause(timeoutMs)]);
  socket.close();
  return count - addresses;
}

let lastName = 0;
const newNameIn = (zone: string) => (): string => `n${++lastName}.${zone}`;

/** Returns the number of failed lookups. */
async function run(workload: Workload, address: string, otherAddress: string): Promise<number> {
  const load = (nameOf: (at: number) => string): Promise<number> =>
    send(address, address, queriesPerSecond[workload], nameOf);
  switch (workload) {
    case 'service':
    case 'virtual':
      return await load((at) => `web-${at % repeatedNames}.${workload}.consul`);
    case 'repeated': {
      const zone = newNameIn('example.org')();
      return await load((at) => `r${at % repeatedNames}.${zone}`);
    }
    case 'new':
      return await load(newNameIn('example.org'));
    case 'slow':
      return await load(newNameIn('slow.example.org'));
    case 'besideFlood': {
      const flood = send(otherAddress, address, queriesPerSecond.new, newNameIn('silent.example.org'));
      return (await Promise.all([load(newNameIn('example.org')), flood]))[0];
    }
  }
}

const measurements: Measurement[] = [];
// Round 0 warms up the resolvers. The workloads that only count failures run once, at the end.
for (let round = 0; round <= rounds; round++) {
  for (const workload of workloads) {
    if ((workload === 'slow' || workload === 'besideFlood') && round < rounds) continue;
    for (const [resolver, { address, pid }] of resolvers.entries()) {
      const [startCpuMs, startQueries] = [exactCpuMs(pid), upstreamQueries];
      const failed = await run(workload, address, resolvers[1 - resolver]!.address);
      const lookups = queriesPerSecond[workload] * roundSeconds;
      const cpuUs = (1000 * (exactCpuMs(pid) - startCpuMs)) / lookups;
      if (round > 0)
        measurements.push({
          resolver,
          workload,
          lookups,
          failed,
          cpuUs,
          upstreamQueries: upstreamQueries - startQueries,
        });
    }
  }
}
process.stdout.write(JSON.stringify(measurements), () => process.exit(0));
