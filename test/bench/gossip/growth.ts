/** Measures how gossip traffic and convergence time change with the size of the pool. */
import { suspicionMinMs } from '../../../src/cluster/gossip/index.ts';
import { progress, type Row, type Section, show } from '../support/report.ts';
import { type Chart, lineChart } from './chart.ts';
import { type MemberEventKind, SimulatedPool, type SimulatedMember } from './simulated-pool.ts';

const sizes = [100, 300, 1_000, 5_000];
const sizesQuick = [100, 300];
/** The idle period during which traffic is measured, in ms. */
const quietMs = 30_000;
/** The number of joins, of leaves and of crashes that happen at the same time. Each event propagates independently. */
const eventsEach = 3;
/** The timeout for an event to reach all members, in ms. */
const limitMs = 240_000;
/** The packet rate per member counts as constant if it differs by less than this factor between pool sizes. */
const flatRatio = 1.15;

interface Load {
  readonly packets: number;
  readonly packetsMax: number;
  readonly packetBytes: number;
  readonly streamBytes: number;
}

interface Result {
  readonly size: number;
  readonly quiet: Load;
  readonly busy: Load;
  /** The times until the event reached the last member, in ms, sorted. */
  readonly joinMs: readonly number[];
  readonly leaveMs: readonly number[];
  /** The times until the first member suspected a crashed member, and until the last member marked it dead. */
  readonly suspectMs: readonly number[];
  readonly deadMs: readonly number[];
  readonly falsePositives: number;
}

export async function measureGrowth(quick: boolean): Promise<{ section: Section; charts: readonly Chart[] }> {
  const results: Result[] = [];
  for (const size of quick ? sizesQuick : sizes) {
    progress(`growth: ${size} members`);
    results.push(await measureSize(size));
  }
  return { section: sectionOf(results), charts: chartsOf(results) };
}

async function measureSize(size: number): Promise<Result> {
  const pool = new SimulatedPool({ seed: size });
  await pool.start(size);
  let falsePositives = 0;
  const dying = new Set<string>();
  const joiners: SimulatedMember[] = [];
  /**
   * For each event, the number of members that have seen it, and the times at which the first and the last member saw
   * it.
   */
  const known = new Map<string, { count: number; firstMs: number; lastMs: number }>();
  pool.onEvent = ({ kind: eventKind, about, by }) => {
    if (eventKind === 'died' && !dying.has(about)) falsePositives++;
    if (about === by.name || joiners.includes(by)) return;
    const nowMs = pool.clock.monotonicMs();
    const key = `${eventKind} ${about}`;
    const entry = known.get(key) ?? { count: 0, firstMs: nowMs, lastMs: nowMs };
    entry.count++;
    entry.lastMs = nowMs;
    known.set(key, entry);
  };
  /**
   * Waits until `count` members have seen each event.
   * @returns the sorted times from now until the last member saw each event, in ms.
   */
  const untilKnown = async (eventKind: MemberEventKind, names: readonly string[], count: number) => {
    const startMs = pool.clock.monotonicMs();
    const isKnown = (): boolean => names.every((name) => (known.get(`${eventKind} ${name}`)?.count ?? 0) >= count);
    for (let passedMs = 0; !isKnown(); passedMs += 100) {
      if (passedMs > limitMs)
        throw new Error(`${eventKind} ${names.join()} did not reach all members within ${limitMs} ms`);
      await pool.clock.advance(100);
    }
    const entries = names.map((name) => known.get(`${eventKind} ${name}`)!);
    return entries.map(({ lastMs }) => lastMs - startMs).toSorted((a, b) => a - b);
  };

  const quiet = await loadOf(pool, quietMs, (ms) => pool.clock.advance(ms));
  const busyFromMs = pool.clock.monotonicMs();
  const before = trafficOf(pool.members);
  const measured = [...pool.members];

  for (let i = 0; i < eventsEach; i++) {
    const through = pool.pick();
    const joiner = await pool.add();
    joiners.push(joiner);
    void joiner.memberlist.join([through.address]);
  }
  const names = (members: readonly SimulatedMember[]): string[] => members.map(({ name }) => name);
  const joinMs = await untilKnown('joined', names(joiners), size);

  for (const leaver of joiners) void leaver.memberlist.leave(60_000).catch(() => {});
  const leaveMs = await untilKnown('left', names(joiners), size);
  for (const leaver of joiners) {
    await leaver.memberlist.shutdown();
    pool.remove(leaver);
  }

  const victims = Array.from({ length: eventsEach }, () => {
    const victim = pool.pick();
    pool.remove(victim);
    dying.add(victim.name);
    return victim;
  });
  const crashMs = pool.clock.monotonicMs();
  for (const victim of victims) victim.host.crash();
  const deadMs = await untilKnown('died', names(victims), pool.members.length);
  const suspectMs = names(victims)
    .map((name) => known.get(`suspected ${name}`)!.firstMs - crashMs)
    .toSorted((a, b) => a - b);
  const busySeconds = (pool.clock.monotonicMs() - busyFromMs) / 1_000;
  const busy = perSecond(before, trafficOf(measured), busySeconds);
  return { size, quiet, busy, joinMs, leaveMs, suspectMs, deadMs, falsePositives };
}

type Traffic = readonly (readonly [packets: number, packetBytes: number, streamBytes: number])[];

const trafficOf = (members: readonly SimulatedMember[]): Traffic =>
  members.map(({ host: { traffic } }) => [traffic.packets, traffic.packetBytes, traffic.streamBytes]);

async function loadOf(pool: SimulatedPool, ms: number, pass: (ms: number) => Promise<void>): Promise<Load> {
  const before = trafficOf(pool.members);
  await pass(ms);
  return perSecond(before, trafficOf(pool.members), ms / 1_000);
}

function perSecond(before: Traffic, after: Traffic, seconds: number): Load {
  const rates = after.map((now, i) => now.map((value, kind) => (value - before[i]![kind]!) / seconds));
  const mean = (kind: number): number => rates.reduce((sum, rate) => sum + rate[kind]!, 0) / rates.length;
  return {
    packets: mean(0),
    packetsMax: rates.reduce((max, rate) => Math.max(max, rate[0]!), 0),
    packetBytes: mean(1),
    streamBytes: mean(2),
  };
}

const middle = (sorted: readonly number[]): number => sorted[sorted.length >> 1]!;
const seconds = (ms: number): string => show(ms / 1_000, 's');

function sectionOf(results: readonly Result[]): Section {
  const rows: Row[] = results.map((result) => {
    const { size, quiet, busy, joinMs, leaveMs, suspectMs, deadMs, falsePositives } = result;
    // The suspicion timeout falls to this minimum once enough members confirm the suspicion. Without confirmations, the
    // timeout is six times longer.
    const minMs = suspicionMinMs(4, size + eventsEach, 1_000);
    const ratio = quiet.packets / results[0]!.quiet.packets;
    const isFlat = ratio < flatRatio && ratio > 1 / flatRatio;
    const isInTime = deadMs[0]! >= minMs && deadMs.at(-1)! <= suspectMs.at(-1)! + 6 * minMs;
    return {
      cells: [
        String(size),
        show(quiet.packets),
        show(quiet.packetsMax),
        show(quiet.packetBytes),
        show(quiet.streamBytes),
        show(busy.packets),
        show(busy.packetBytes),
        seconds(middle(joinMs)),
        seconds(middle(leaveMs)),
        seconds(middle(suspectMs)),
        seconds(middle(deadMs)),
        seconds(minMs),
        String(falsePositives),
      ],
      withinThreshold: isFlat && isInTime && falsePositives === 0,
    };
  });
  return {
    title: 'Gossip traffic and convergence by cluster size',
    method:
      'All members are simulated in one process on a virtual clock, with the LAN profile, link latencies of 0.1 to 1 ms, ' +
      `${metaText} and no compression. Traffic is the mean per member over ${quietMs / 1_000} s. The busy columns apply while ` +
      `${eventsEach} members join, ${eventsEach} leave and ${eventsEach} crash. Times are medians of ${eventsEach} events, until the last member has ` +
      'learned of the event. Stream traffic is the periodic exchange of the full state (push/pull). Its size grows ' +
      'linearly with the cluster, and its interval logarithmically. Only the first exchange of a member comes within 30 s in ' +
      'any cluster. The measured period includes most of those, so a cluster that has run for longer has less stream traffic.',
    columns: [
      'Members',
      'Packets/s',
      'Maximum packets/s',
      'Packet bytes/s',
      'Stream bytes/s',
      'Busy packets/s',
      'Busy packet bytes/s',
      'Join',
      'Leave',
      'Suspected',
      'Declared failed',
      'Minimum suspicion timeout',
      'False positives',
    ],
    rows,
    data: results,
  };
}

const metaText = '160 bytes of metadata';

function chartsOf(results: readonly Result[]): readonly Chart[] {
  const x = results.map(({ size }) => size);
  return [
    lineChart('gossip-growth-load', {
      title: 'Packets sent per member',
      xLabel: 'members',
      yLabel: 'packets / s',
      isLogX: true,
      x,
      lines: [
        { name: 'quiet', y: results.map(({ quiet }) => quiet.packets) },
        { name: 'busy', y: results.map(({ busy }) => busy.packets) },
      ],
    }),
    lineChart('gossip-growth-convergence', {
      title: 'Time until all members have learned of an event',
      xLabel: 'members',
      yLabel: 's',
      isLogX: true,
      x,
      lines: [
        { name: 'join', y: results.map(({ joinMs }) => middle(joinMs) / 1_000) },
        { name: 'leave', y: results.map(({ leaveMs }) => middle(leaveMs) / 1_000) },
        { name: 'failure', y: results.map(({ deadMs }) => middle(deadMs) / 1_000) },
        { name: 'minimum suspicion timeout', y: x.map((size) => suspicionMinMs(4, size, 1_000) / 1_000) },
      ],
    }),
  ];
}
