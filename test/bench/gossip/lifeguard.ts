/**
 * Measures false positives caused by slow members, as in the Lifeguard paper (Dadgar, Phillips, Currey,
 * arXiv:1707.00788). Of 128 members, some repeatedly stop processing messages at the same time.
 *
 * In the paper's model, the timers of a slow member keep running. That is worse than a paused event loop, because
 * probes time out while the acks are still unread. The benchmark measures both models, and also measures the paper's
 * model without Lifeguard. The paper sets the suspicion multiplier α to 5, and the LAN profile sets it to 4. The
 * comparison uses the paper's value, and the results of the LAN profile are reported next to it.
 */
import type { MemberlistProfile } from '../../../src/cluster/gossip/index.ts';
import type { DatagramNetwork, Stream, StreamNetwork } from '../../../src/base/interfaces/index.ts';
import type { SimHost } from '../../helpers/sim/network.ts';
import { progress, type Row, type Section } from '../support/report.ts';
import { type Chart, lineChart } from './chart.ts';
import { type MemberNetwork, SimulatedPool } from './simulated-pool.ts';

const size = 128;
const slowCounts = [1, 2, 4, 8, 16, 32];
const slowCountsQuick = [4, 32];
/** How long a slow member is stalled and how long it then runs normally, in ms. */
const anomaliesMs: readonly (readonly [stalledMs: number, runningMs: number])[] = [
  [8_192, 1_024],
  [32_768, 64],
];
/**
 * The number of runs per scenario, each with its own seed. A single run is noisy, because one wrong decision spreads to
 * all members and counts as hundreds of false positives.
 */
const repetitions = 3;
const testMs = 60_000;
/** The time after the test for pending suspicions to expire, in ms. */
const restMs = 60_000;
/** The paper reports over 50 times fewer false positives with Lifeguard than with plain SWIM. */
const publishedReduction = 50;

/** The paper's suspicion parameters: α = 5, β = 6. */
const paper = { suspicionMultiplier: 5, suspicionMaxMultiplier: 6 };
/**
 * The settings for plain SWIM, which has no local health awareness and a fixed suspicion timeout. One Lifeguard feature
 * stays on: a ping to a suspected member carries the suspect message.
 */
const withoutLifeguard = { ...paper, awarenessMax: 1, suspicionMaxMultiplier: 1 };
/** The unmodified LAN profile. */
const lanDefaults = {};

type Model = 'messages wait' | 'event loop pauses';

/**
 * The number of times that a healthy member was wrongly marked as failed. `all` counts the reports of all members, and
 * `byHealthy` counts only those of healthy members.
 */
interface Counts {
  readonly all: number;
  readonly byHealthy: number;
}

interface Result {
  readonly slow: number;
  /** The counts with delayed messages and without Lifeguard. */
  readonly swim: Counts;
  /** The counts with delayed messages, Lifeguard and the paper's parameters. */
  readonly lifeguard: Counts;
  /** The counts with delayed messages and the LAN profile. */
  readonly waiting: Counts;
  /** The counts with paused event loops and the LAN profile. */
  readonly paused: Counts;
}

export async function measureLifeguard(quick: boolean): Promise<{ section: Section; charts: readonly Chart[] }> {
  const results: Result[] = [];
  for (const slow of quick ? slowCountsQuick : slowCounts) {
    progress(`lifeguard: ${slow} slow members`);
    results.push({
      slow,
      swim: await falsePositives('messages wait', slow, withoutLifeguard),
      lifeguard: await falsePositives('messages wait', slow, paper),
      waiting: await falsePositives('messages wait', slow, lanDefaults),
      paused: await falsePositives('event loop pauses', slow, lanDefaults),
    });
  }
  return { section: sectionOf(results), charts: [chartOf(results)] };
}

async function falsePositives(model: Model, slowCount: number, profile: Partial<MemberlistProfile>): Promise<Counts> {
  let all = 0;
  let byHealthy = 0;
  const runs = Array.from({ length: repetitions }, () => anomaliesMs).flat();
  for (const [i, [stalledMs, healthyMs]] of runs.entries()) {
    const gates = new Map<SimHost, Gate>();
    const pool = new SimulatedPool({
      seed: 1_000 * slowCount + i,
      profile,
      wrap: (host) => {
        const gate = new Gate(host);
        gates.set(host, gate);
        return gate;
      },
    });
    await pool.start(size);
    const slow = pool.members.slice(0, slowCount);
    const slowNames = new Set(slow.map(({ name }) => name));
    pool.onEvent = ({ kind: happening, about, by }) => {
      if (happening !== 'died' || slowNames.has(about)) return;
      all++;
      if (!slowNames.has(by.name)) byHealthy++;
    };
    const stop = ({ host }: { readonly host: SimHost }): void =>
      model === 'messages wait' ? gates.get(host)!.close() : host.stall();
    const go = ({ host }: { readonly host: SimHost }): void =>
      model === 'messages wait' ? gates.get(host)!.open() : host.resume();
    for (let passedMs = 0; passedMs < testMs; passedMs += stalledMs + healthyMs) {
      slow.forEach(stop);
      await pool.clock.advance(stalledMs);
      slow.forEach(go);
      await pool.clock.advance(healthyMs);
    }
    await pool.clock.advance(restMs);
  }
  return { all, byHealthy };
}

/** Wraps a host's network and delays all inbound and outbound messages while it is closed. Timers keep running. */
class Gate implements MemberNetwork {
  readonly datagrams: DatagramNetwork;
  readonly streams: StreamNetwork;
  #waiting: (() => void)[] | undefined;

  constructor(host: SimHost) {
    this.datagrams = {
      bind: async (at, onPacket) => {
        const socket = await host.datagrams.bind(at, (packet, from) => this.#pass(() => onPacket(packet, from)));
        return { ...socket, send: (packet, to) => this.#pass(() => socket.send(packet, to)) };
      },
    };
    this.streams = {
      connect: async (to, options) => {
        await new Promise<void>((resolve) => this.#pass(resolve));
        return this.#gated(await host.streams.connect(to, options));
      },
      listen: (at, onStream) => host.streams.listen(at, (stream) => this.#pass(() => onStream(this.#gated(stream)))),
    };
  }

  close(): void {
    this.#waiting ??= [];
  }

  open(): void {
    const waiting = this.#waiting ?? [];
    this.#waiting = undefined;
    for (const run of waiting) run();
  }

  #pass(run: () => void): void {
    if (this.#waiting === undefined) run();
    else this.#waiting.push(run);
  }

  #gated(stream: Stream): Stream {
    return {
      local: stream.local,
      remote: stream.remote,
      get queuedBytes() {
        return stream.queuedBytes;
      },
      subscribe: (events) =>
        stream.subscribe({
          onData: (bytes) => this.#pass(() => events.onData(bytes)),
          onEnd: () => this.#pass(() => events.onEnd()),
          onDrain: () => events.onDrain(),
          onClose: (error) => this.#pass(() => events.onClose(error)),
        }),
      write: (bytes) => stream.write(bytes),
      pause: () => stream.pause(),
      resume: () => stream.resume(),
      end: () => stream.end(),
      destroy: () => stream.destroy(),
    };
  }
}

function sectionOf(results: readonly Result[]): Section {
  const shown = ({ all, byHealthy }: Counts): string => `${all} / ${byHealthy}`;
  const sum = (which: 'swim' | 'lifeguard' | 'waiting' | 'paused'): Counts => ({
    all: results.reduce((total, result) => total + result[which].all, 0),
    byHealthy: results.reduce((total, result) => total + result[which].byHealthy, 0),
  });
  const rows: Row[] = results.map(({ slow, swim, lifeguard, waiting, paused }) => ({
    cells: [String(slow), ...[swim, lifeguard, waiting, paused].map(shown)],
  }));
  const [swim, lifeguard, waiting, paused] = [sum('swim'), sum('lifeguard'), sum('waiting'), sum('paused')];
  const isBelow = [lifeguard, paused].every(
    ({ all, byHealthy }) => all * publishedReduction <= swim.all && byHealthy * publishedReduction <= swim.byHealthy,
  );
  rows.push({ cells: ['Total', ...[swim, lifeguard, waiting, paused].map(shown)], withinThreshold: isBelow });
  const anomalies = anomaliesMs.map(([stalledMs, healthyMs]) => `${stalledMs}/${healthyMs}`).join(', ');
  return {
    title: `False failure reports among ${size} members, of which 1 to 32 are slow`,
    method:
      `The figures are sums over ${repetitions} simulated runs of ${testMs / 1_000} s, each followed by ${restMs / 1_000} s of recovery. Slow members alternate ` +
      `between unresponsive and healthy periods of ${anomalies} ms. Each cell shows how often any member, and how ` +
      'often a healthy member, declared a healthy member failed. SWIM is Portolan without local health awareness and ' +
      'with a fixed suspicion timeout. SWIM and Lifeguard use the parameters of arXiv:1707.00788 (α = 5, β = 6), and ' +
      'LAN uses the default profile (α = 4). With delayed messages, as in that paper, timers keep running. With a ' +
      'paused event loop, as in a busy process, timers are delayed too.',
    columns: ['Slow members', 'SWIM', 'Lifeguard', 'LAN, delayed messages', 'LAN, paused event loop'],
    rows,
    data: results,
  };
}

function chartOf(results: readonly Result[]): Chart {
  // A logarithmic axis cannot show zero, so 1 is added to each count.
  const log = ({ all }: Counts): number => Math.log10(all + 1);
  return lineChart('gossip-lifeguard', {
    title: `False failure reports (log10 of count + 1), ${size} members`,
    xLabel: 'slow members',
    yLabel: 'log10',
    isLogX: true,
    x: results.map(({ slow }) => slow),
    lines: [
      { name: 'SWIM', y: results.map(({ swim }) => log(swim)) },
      { name: 'Lifeguard', y: results.map(({ lifeguard }) => log(lifeguard)) },
      { name: 'LAN', y: results.map(({ waiting }) => log(waiting)) },
      { name: 'LAN, loop pauses', y: results.map(({ paused }) => log(paused)) },
    ],
  });
}
