// Tests the interval of coordinate updates, and that they continue after failures.
import { beforeEach, expect, test } from 'vitest';
import { CoordinateReports } from '../../../../src/agent/cluster/coordinate-reports.ts';
import { CallError, type NamedCaller, unmeasuredCoordinate } from '../../../../src/base/model/index.ts';
import { recordingLogger } from '../../../helpers/logger.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';

interface Report {
  readonly atMs: number;
  readonly request: unknown;
}

/** The servers' error, or undefined if they accept the update. */
let rejection: string | undefined;
beforeEach(() => {
  rejection = 'No cluster leader';
});

function setUp(
  members: number,
  jitter: number,
): { clock: VirtualClock; reports: Report[]; sender: CoordinateReports; lines: string[] } {
  const clock = new VirtualClock();
  const reports: Report[] = [];
  const caller: NamedCaller = {
    call: (_method, request) => {
      reports.push({ atMs: clock.monotonicMs(), request });
      return rejection === undefined ? Promise.resolve(undefined as never) : Promise.reject(new CallError(rejection));
    },
  };
  const { logger, lines } = recordingLogger();
  const sender = new CoordinateReports({
    caller,
    datacenter: 'dc1',
    nodeName: 'n',
    token: () => (reports.length === 0 ? '' : 'agent-token'),
    accessorOf: () => Promise.resolve('its-accessor'),
    coordinate: () => unmeasuredCoordinate,
    memberCount: () => members,
    clock,
    random: { next: () => jitter, uuid: () => '', bytes: () => new Uint8Array() },
    logger,
  });
  sender.start();
  return { clock, reports, sender, lines };
}

test.each([
  [1, 0, 15_000],
  [1, 0.5, 22_500],
  [960, 0, 15_000],
  [6400, 0, 100_000],
])('with %i members and jitter %d, an update is sent every %i ms', async (members, jitter, intervalMs) => {
  const { clock, reports, sender } = setUp(members, jitter);
  const startMs = clock.monotonicMs();
  await clock.advance(3 * intervalMs);
  sender.stop();
  await clock.advance(3 * intervalMs);
  expect(reports.map(({ atMs }) => atMs - startMs)).toEqual([1, 2, 3].map((n) => n * intervalMs));
});

test('after a failed coordinate update, the next update is sent with the current token', async () => {
  const { clock, reports } = setUp(1, 0);
  await clock.advance(30_000);
  const report = { Datacenter: 'dc1', Node: 'n', Segment: '', Coord: unmeasuredCoordinate };
  expect(reports.map(({ request }) => request)).toEqual([report, { ...report, Token: 'agent-token' }]);
});

test('an ACL denial is logged only once until an update succeeds', async () => {
  const { clock, lines } = setUp(1, 0);
  const blocked = 'WARN Coordinate update blocked by ACLs accessorID=its-accessor';
  rejection = 'rpc error making call: Permission denied';
  await clock.advance(150_000);
  expect(lines).toEqual([blocked]);
  rejection = undefined;
  await clock.advance(30_000);
  rejection = 'ACL not found';
  await clock.advance(30_000);
  expect(lines).toEqual([blocked, blocked]);
});
