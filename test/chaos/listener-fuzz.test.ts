/**
 * Sends generated inputs to the RPC, gossip and DNS ports of a secure cluster of three built servers, as a caller without
 * a credential and as a holder of `host.secret`. A round first puts long repetitive text into every string field, and
 * then sends random mutations. `PORTOLAN_FUZZ_MINUTES` sets a duration, and `PORTOLAN_SEED` the first round's seed.
 */
import { expect, test } from 'vitest';
import { print, Report, stallMsMax } from '../helpers/fuzz/report.ts';
import type { TestAgent } from '../helpers/agents/test-agent.ts';
import { countFrom, sizeOf } from '../helpers/settings.ts';
import { Cluster } from './listener-fuzz/cluster.ts';
import { DnsSource } from './listener-fuzz/dns-source.ts';
import { GossipSource } from './listener-fuzz/gossip-source.ts';
import type { Input, Source } from './listener-fuzz/input.ts';
import { RpcSource } from './listener-fuzz/rpc-source.ts';
import { FuzzRandom, fuzzSeed } from '../helpers/fuzz/fuzz.ts';

/** Rounds are repeated for this long. There is always at least one. */
const durationMs = 60_000 * countFrom('PORTOLAN_FUZZ_MINUTES', sizeOf({ quick: 0, soak: 60 }));
/** Each round has a new cluster, which keeps the state bounded. */
const mutationsPerRound = durationMs > 0 ? 10_000 : 1000;
const inputsPerQuorumCheck = 500;
/** The time limit of one round on a busy machine, in ms. */
const roundTimeoutMs = 300_000 + 100 * mutationsPerRound;

function* inputsOf(sources: readonly Source[], random: FuzzRandom): Generator<Input> {
  for (const source of sources) yield* source.sweep();
  for (let left = mutationsPerRound; left > 0; left--) yield random.pick(sources).next();
}

/** Sends an input, and returns the highest CPU time that a server has used until the target is idle again. */
async function measure(
  cluster: Cluster,
  target: TestAgent,
  input: Input,
): Promise<{ isAccepted: boolean; cpuMs: number }> {
  const beforeMs = cluster.cpuMs();
  const isAccepted = await input.send(target);
  await cluster.idle(target);
  return { isAccepted, cpuMs: Math.round(Math.max(...cluster.cpuMs().map((ms, at) => ms - beforeMs[at]!))) };
}

/** Sends one input at a time, so that the CPU time of the servers can be attributed to it. */
async function runRound(random: FuzzRandom, report: Report): Promise<void> {
  const cluster = new Cluster();
  let current = 'the start';
  const rpc = new RpcSource(cluster, random, (error) => report.scan(error, () => current));
  try {
    await cluster.start();
    await rpc.start();
    for (const server of cluster.servers) server.log = '';
    for (const input of inputsOf([rpc, new GossipSource(cluster, random), new DnsSource(cluster, random)], random)) {
      current = `${input.kind}: ${input.description}`;
      const target = random.pick(cluster.servers);
      const first = await measure(cluster, target, input);
      report.count(input.kind, first.isAccepted);
      // The measurement includes the servers' periodic work, of which a busy machine fits seconds into one input. An
      // expensive input is expensive again, and the probe below reports a single long pause in any case.
      const cpuMs = first.cpuMs > stallMsMax ? (await measure(cluster, target, input)).cpuMs : first.cpuMs;
      if (first.cpuMs > stallMsMax) print(`${first.cpuMs} ms, and ${cpuMs} ms when repeated: ${current}`);
      report.stalled(cpuMs, () => current);
      for (const server of cluster.servers) {
        if (!server.isRunning) throw new Error('a server exited');
        // The probe also reports long work that starts later, such as the leader's reaction to a new member.
        for (const line of server.log.split('\n')) {
          const [, stallMs] = /^PROBE stall (\d+)$/.exec(line) ?? [];
          if (stallMs === undefined) report.scan(line, () => current);
          else report.stalled(Number(stallMs), () => `one pause at or before ${current}`);
        }
        server.log = '';
      }
      if (report.inputs % inputsPerQuorumCheck === 0) expect(await cluster.currentVoters()).toEqual(cluster.voters);
    }
    expect(await cluster.currentVoters()).toEqual(cluster.voters);
  } catch (error) {
    const logs = cluster.servers.map(({ log }) => log.slice(-1500)).join('\n');
    report.fail(`${String(error)}\n  during ${current}\n${logs}`);
  } finally {
    rpc.close();
    await cluster.close();
  }
}

test.runIf(process.platform === 'linux')(
  'no input to the RPC, gossip or DNS port ends a server, changes the voters or takes more than 250 ms of CPU time',
  { timeout: durationMs + roundTimeoutMs },
  async () => {
    const report = new Report();
    const endMs = performance.now() + durationMs;
    let seed = fuzzSeed;
    do {
      report.position = `PORTOLAN_SEED=${seed}`;
      await runRound(new FuzzRandom(seed++), report);
      print(`${report.inputs} inputs, at most ${report.longestStallMs} ms each, ${report.failures.length} failures`);
    } while (performance.now() < endMs);
    print(report.table());
    expect(report.failures).toEqual([]);
    // These counts show that the generators still produce messages that the servers decode.
    for (const kind of ['RPC with the host secret', 'gossip over TCP with the key', 'DNS over TCP']) {
      expect(report.counts.get(kind)?.accepted, kind).toBeGreaterThan(10);
    }
    expect(report.counts.get('RPC without a credential')?.accepted).toBe(0);
  },
);
