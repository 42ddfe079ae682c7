import { expect, test } from 'vitest';
import { TokenMonitor } from '../../../../src/agent/security/token-monitor.ts';
import { emptyToken, type NamedCaller } from '../../../../src/base/model/index.ts';
import { RecordingProblems } from '../../../helpers/problems.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';

const minuteMs = 60_000;

/** Starts a monitor. On its servers, the token "short" lives for 100 minutes, and "lasting" for ever. */
function startMonitor() {
  const clock = new VirtualClock();
  const problems = new RecordingProblems();
  const timeIn = (minutes: number): string => new Date(clock.wallMs() + minutes * minuteMs).toISOString();
  const records = new Map([
    ['short', { ...emptyToken, AccessorID: 'accessor-1', CreateTime: timeIn(0), ExpirationTime: timeIn(100) }],
    ['lasting', { ...emptyToken, CreateTime: timeIn(0), ExpirationTime: null }],
  ]);
  const state = { isDown: false, reads: [] as string[], tokens: { 'acl.tokens.agent': 'short', 'acl.tokens.dns': '' } };
  const call = async (_method: string, { TokenID }: { readonly TokenID: string }) => {
    state.reads.push(TokenID);
    if (state.isDown) throw new Error('no server');
    return { Token: records.get(TokenID) ?? null };
  };
  const caller = { call } as unknown as NamedCaller;
  new TokenMonitor({
    caller,
    datacenter: 'dc1',
    tokens: () => state.tokens,
    hasLeader: () => true,
    clock,
    problems,
  }).start();
  return { clock, problems, state };
}

test('a token is reported in the last fifth of its lifetime, then as expired, until it is replaced', async () => {
  const { clock, problems, state } = startMonitor();
  await clock.advance(79 * minuteMs);
  expect(problems.current).toEqual([]);
  await clock.advance(2 * minuteMs);
  const identity = { subject: 'acl.tokens.agent', cause: expect.stringContaining('accessor-1') };
  expect(problems.current).toMatchObject([{ code: 'token_expiring', ...identity }]);
  await clock.advance(20 * minuteMs);
  expect(problems.current).toMatchObject([{ code: 'token_expired', ...identity }]);
  expect(JSON.stringify(problems.current)).not.toContain('short');
  state.tokens['acl.tokens.agent'] = 'lasting';
  await clock.advance(30 * minuteMs);
  expect(problems.current).toEqual([]);
  expect(state.reads).toEqual(['short', 'lasting']);
});

test('a failed read is repeated after some minutes', async () => {
  const { clock, problems, state } = startMonitor();
  state.isDown = true;
  await clock.advance(4 * minuteMs);
  expect(state.reads).toEqual(['short']);
  state.isDown = false;
  await clock.advance(80 * minuteMs);
  expect(problems.current).toMatchObject([{ code: 'token_expiring' }]);
});
