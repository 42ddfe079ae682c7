import { expect, test } from 'vitest';
import type { DatacenterView } from '../../../src/http/index.ts';
import { formatTime, datacenterRows, summarizeDatacenters } from '../../../src/views/index.ts';

// These are local times, as in the rows.
const nowMs = Date.parse('2026-03-01T12:00:00');
const LastSuccess = new Date('2026-03-01T11:58:00').toISOString();
const earlierSuccess = new Date('2026-03-01T11:00:00').toISOString();
const healthy = { Primary: false, Leader: 'a', Servers: 3, Healthy: 3, Error: '', Copies: [] };
const main: DatacenterView = { ...healthy, Name: 'main', Primary: true };
const copy = (What: string, Error = '', at = LastSuccess) => ({ What, LastSuccess: at, Error });
const branch = (...Copies: ReturnType<typeof copy>[]): DatacenterView => ({ ...healthy, Name: 'branch', Copies });
const lost = 'No path to datacenter';

test.each<[string, DatacenterView, object]>([
  [
    'the primary datacenter',
    main,
    { state: 'passing', servers: '3 of 3', leader: 'leader: a', copy: 'primary', why: '' },
  ],
  ['an up-to-date replica', branch(copy('roles'), copy('x')), { state: 'passing', copy: 'up to date with main' }],
  ['a single replicated data type', branch(copy('roles')), { copy: 'roles up to date with main at 11:58:00' }],
  ['a single replicated data type that is stale', branch(copy('roles', lost)), { copy: /^roles last synced/ }],
  [
    'partly stale data',
    branch(copy('roles', lost), copy('x')),
    { state: 'warning', copy: /^roles last synced/, why: lost },
  ],
  ['entirely stale data', branch(copy('roles', lost), copy('x', lost)), { copy: /^all data last synced/ }],
  ['stale data of unknown age', branch(copy('roles', lost, ''), copy('x')), { copy: 'roles may be stale' }],
  [
    'Consul servers without replication status',
    { ...healthy, Name: 'branch', Copies: null },
    { state: 'passing', copy: 'replication status unknown' },
  ],
  ['an unhealthy server', { ...main, Healthy: 2 }, { state: 'warning', servers: '2 of 3' }],
  ['no leader', { ...main, Leader: '' }, { state: 'critical', leader: 'no leader' }],
  [
    'an unreachable datacenter',
    { ...main, Error: lost },
    { state: 'critical', leader: 'unreachable', servers: '', why: lost },
  ],
])('the row shows the correct status for %s', (_, view, expected) => {
  const [line] = datacenterRows([view, main], nowMs);
  for (const [key, value] of Object.entries(expected)) {
    const actual = line![key as keyof typeof line];
    if (value instanceof RegExp) expect(actual).toMatch(value);
    else expect(actual).toBe(value);
  }
});

test('stale data is reported with the oldest sync time among its data types', () => {
  const parts = [copy('roles', lost), copy('tokens', lost, earlierSuccess), copy('x')];
  const time = formatTime(Date.parse(earlierSuccess), nowMs);
  expect(datacenterRows([main, branch(...parts)], nowMs)[1]!.copy).toBe(`roles and tokens last synced ${time}`);
});

test('the summary states each problem and its consequence', () => {
  expect(summarizeDatacenters([main, branch(copy('roles'))])).toBe('All 2 datacenters are reachable.');
  expect(summarizeDatacenters([{ ...main, Error: lost }, branch(copy('roles', lost))])).toBe(
    'main is unreachable, so queries for services there fail. branch is behind on replication and may use stale policies and settings.',
  );
  expect(summarizeDatacenters([{ ...main, Leader: '' }])).toBe('main has no leader, so writes there fail.');
});
