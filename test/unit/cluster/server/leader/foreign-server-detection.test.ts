import { beforeEach, expect, test } from 'vitest';
import { RpcError } from '../../../../../src/cluster/rpc/index.ts';
import type { CommandLog } from '../../../../../src/cluster/server/index.ts';
import { LanServers } from '../../../../../src/cluster/server/lan-servers.ts';
import { ForeignServerDetection } from '../../../../../src/cluster/server/leader/foreign-server-detection.ts';
import { VirtualClock } from '../../../../helpers/sim/virtual-clock.ts';
import { idOf, serverMember, statusFromGossip } from '../members.ts';

const [own, follower, outsider] = [1, 2, 9].map((number) => `10.0.0.${number}:8300`) as [string, string, string];
let clock: VirtualClock;
/** The leader and peers that a server outside the Raft configuration reports. */
let reported: { leader: string | Error; peers: readonly string[] };
let events: string[];

beforeEach(() => {
  clock = new VirtualClock();
  events = [];
  const lan = new LanServers('dc1');
  for (const number of [1, 2, 9]) lan.update(serverMember(number));
  const Servers = [own, follower].map((Address, i) => ({ Suffrage: 0, ID: idOf(i + 1), Address }));
  new ForeignServerDetection({
    log: {
      isCurrent: true,
      leaderAddress: own,
      peers: [own, follower],
      configuration: { Servers },
    } as unknown as CommandLog,
    lan,
    clock,
    problems: { raise: ({ subject }) => events.push(`raise ${subject}`), clear: () => events.push('clear') },
    statusOf: statusFromGossip(lan),
    onAddable: ({ name }) => events.push(`add ${name}`),
    leaderOf: () =>
      reported.leader instanceof Error ? Promise.reject(reported.leader) : Promise.resolve(reported.leader),
    peersOf: () => Promise.resolve(reported.peers),
  }).start();
});

async function check(leader: string | Error, peers: readonly string[] = []): Promise<readonly string[]> {
  reported = { leader, peers };
  await clock.advance(5_000);
  return events.splice(0);
}

test.each(['', own, follower])(
  'a server is added to Raft only after it answers the request for its leader (answer: "%s")',
  async (leader) => {
    expect(await check(new RpcError('timeout', 'i/o deadline reached'))).toEqual([]);
    expect(await check(new RpcError('connect', 'connection refused'))).toEqual([]);
    expect(await check(leader)).toEqual(['add s9']);
    expect(await check(leader)).toEqual([]);
  },
);

test('a server of another cluster is reported, and is not added until its data has been deleted', async () => {
  expect(await check(outsider, [outsider])).toEqual(['raise s9']);
  expect(await check('', [outsider])).toEqual([]);
  expect(await check('', [])).toEqual(['clear', 'add s9']);
});
