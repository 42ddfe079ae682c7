import { expect, test } from 'vitest';
import { type MembersRecord, OtherMembers } from '../../../../src/agent/startup/other-members.ts';
import type { Config } from '../../../../src/base/config/index.ts';
import type { MemberEvent } from '../../../../src/cluster/gossip/index.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';

function setUp(
  { bind = '10.0.0.1', bootstrap = false, join = {} } = {},
  stored: MembersRecord = { hasMembers: false },
) {
  const clock = new VirtualClock();
  const config = {
    nodeName: 'here',
    datacenter: 'dc1',
    reconnectTimeoutMs: 1000,
    addresses: { bind },
    server: { bootstrap },
    join: { start: [], retry: [], startWan: [], retryWan: [], ...join },
  } as unknown as Config;
  const saved: MembersRecord[] = [];
  const members: OtherMembers = new OtherMembers({ config, stored, clock, onChange: () => saved.push(members.record) });
  const report = (type: MemberEvent['type'], Name: string, pool: 'lan' | 'wan' = 'lan'): boolean => {
    members.membersChanged({ type, members: [{ Name }] } as unknown as MemberEvent, pool);
    return members.isAlone;
  };
  return { clock, members, saved, report };
}

test.each([
  [{}, true],
  [{ join: { start: ['a'] } }, false],
  [{ join: { retry: ['a'] } }, false],
  [{ join: { retry: ['a'] }, bootstrap: true }, true],
  [{ join: { startWan: ['a'] }, bootstrap: true }, false],
  [{ join: { retryWan: ['a'] }, bootstrap: true }, false],
  [{ join: { retry: ['a'] }, bind: '127.0.0.1' }, true],
])('an agent with %j is alone: %s', (settings, isAlone) => {
  expect(setUp(settings).members.isAlone).toBe(isAlone);
});

test('another member counts until gossip has forgotten it, and only these changes are stored', () => {
  const { report, saved } = setUp();
  expect([report('member-join', 'here'), report('member-join', 'here.dc1', 'wan')]).toEqual([true, true]);
  expect([report('member-join', 'a'), report('member-failed', 'a'), report('member-reap', 'a')]).toEqual([
    false,
    false,
    true,
  ]);
  expect(saved).toEqual([{ hasMembers: true }, { hasMembers: false }]);
});

test('the members of an earlier process count for the reconnect timeout, which another restart does not extend', async () => {
  const { clock, members } = setUp({}, { hasMembers: true });
  const restarted = setUp({}, { hasMembers: true, membersMissingSinceMs: clock.wallMs() - 1000 });
  await clock.advance(999);
  expect([members.isAlone, restarted.members.isAlone]).toEqual([false, true]);
  await clock.advance(1);
  expect(members.isAlone).toBe(true);
});
