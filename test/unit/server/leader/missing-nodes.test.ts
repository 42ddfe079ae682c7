import { beforeEach, expect, test } from 'vitest';
import { sleep } from '../../../../src/interfaces/index.ts';
import { reconcileMember } from '../../../../src/server/leader/member-to-catalog.ts';
import { MissingNodes } from '../../../../src/server/leader/missing-nodes.ts';
import { StateStore } from '../../../../src/state/index.ts';
import { silentLogger } from '../../../helpers/logger.ts';
import { drainUntilNextTick, VirtualClock } from '../../../helpers/sim/virtual-clock.ts';

/** The name of a node says how it behaves. Gossip has no address for an `unknown` one. */
type Behaviour = 'running' | 'refusing' | 'silent' | 'unjoinable' | 'unknown';

let store: StateStore;
let clock: VirtualClock;
let members: Set<string>;
let left: Set<string>;
let probes: { total: number; open: number; openMax: number };

beforeEach(() => {
  [store, members, left] = [new StateStore(), new Set(), new Set()];
  clock = new VirtualClock({ drain: drainUntilNextTick });
  probes = { total: 0, open: 0, openMax: 0 };
});

function write(name: string, status: 'alive' | 'failed' | 'left'): void {
  store.apply(store.lastIndex + 1, reconcileMember(store, 'dc1', { name, address: '192.0.2.1', id: '', status })!);
}

async function reconnect(name: string, timeoutMs: number): Promise<boolean> {
  probes.total++;
  probes.openMax = Math.max(probes.openMax, ++probes.open);
  await sleep(clock, name.startsWith('silent') ? timeoutMs : 1);
  probes.open--;
  if (name === 'running') members.add(name);
  return name === 'running' || name === 'unjoinable';
}

/** Starts a term of leadership on a server that started at time 0. */
function elect(suspicionMs = 4_000): AbortController {
  const term = new AbortController();
  const missing = new MissingNodes(
    {
      store,
      clock,
      logger: silentLogger,
      formerMembers: {
        suspicionMs,
        hasAddress: (name) => name !== 'unknown',
        hasLeft: (name) => left.has(name),
        reconnect,
      },
      isMember: ({ Node }) => members.has(Node),
      awaitsRejoins: () => clock.monotonicMs() < 60_000,
      markFailed: async ({ Node }) => write(Node, 'failed'),
      remove: async ({ Node }) => write(Node, 'left'),
    },
    term.signal,
  );
  missing.follow(store.nodes().result);
  return term;
}

const healthOf = (name: string) => store.nodeCheck(name, 'serfHealth')?.Status ?? 'removed';

test.each<[Behaviour, string, string, string]>([
  ['running', 'passing', 'passing', 'passing'],
  ['refusing', 'critical', 'critical', 'removed'],
  ['silent', 'critical', 'critical', 'removed'],
  ['unjoinable', 'passing', 'passing', 'critical'],
  ['unknown', 'passing', 'passing', 'removed'],
])('a node that is %s is %s after 5 s, %s after 55 s and %s after 70 s', async (name, ...expected) => {
  write(name, 'alive');
  elect();
  const seen = [];
  for (const stepMs of [3_000, 2_000, 50_000, 15_000]) {
    await clock.advance(stepMs);
    seen.push(healthOf(name));
  }
  expect(seen).toEqual(['passing', ...expected]);
});

test('a node that joins by itself during the probes stays healthy', async () => {
  write('silent', 'alive');
  elect();
  await clock.advance(3_500);
  members.add('silent');
  await clock.advance(120_000);
  expect([healthOf('silent'), clock.pendingTimers]).toEqual(['passing', 0]);
});

test('a longer suspicion timeout of gossip also applies to a missing node', async () => {
  write('silent', 'alive');
  elect(20_000);
  await clock.advance(19_000);
  expect(healthOf('silent')).toBe('passing');
  await clock.advance(2_000);
  expect(healthOf('silent')).toBe('critical');
});

test('a second election neither probes a failed node again nor extends the wait for an unknown one', async () => {
  for (const name of ['silent', 'unknown']) write(name, 'alive');
  const first = elect();
  await clock.advance(50_000);
  first.abort();
  const { total } = probes;
  elect();
  await clock.advance(11_000);
  expect([healthOf('silent'), healthOf('unknown'), probes.total]).toEqual(['removed', 'removed', total]);
});

test('a leader that has lost its leadership changes nothing', async () => {
  write('silent', 'alive');
  const term = elect();
  await clock.advance(3_000);
  term.abort();
  await clock.advance(120_000);
  expect([healthOf('silent'), clock.pendingTimers]).toEqual(['passing', 0]);
});

test('force-leave removes a missing node without the wait, unless the node responds', async () => {
  const names = ['silent', 'unknown', 'running'];
  for (const name of names) write(name, 'alive');
  left = new Set(names);
  elect();
  await clock.advance(6_000);
  expect(names.map(healthOf)).toEqual(['removed', 'removed', 'passing']);
});

test('thousands of silent nodes get two probes each, and at most 256 at once', async () => {
  const names = Array.from({ length: 2_560 }, (_, at) => `silent-${at}`);
  for (const name of names) write(name, 'alive');
  elect();
  await clock.advance(41_000);
  expect(new Set(names.map(healthOf))).toEqual(new Set(['critical']));
  expect(probes).toEqual({ total: 2 * names.length, open: 0, openMax: 256 });
});
