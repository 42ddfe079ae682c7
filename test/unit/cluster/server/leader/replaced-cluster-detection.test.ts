// Tests when a server gives up its stored cluster. It is server 1, and the servers 7 and 8 are not in its configuration.
import { expect, onTestFinished, test, vi } from 'vitest';
import { type Member, memberStatus } from '../../../../../src/base/model/index.ts';
import type { CallServer, RpcServerAddress } from '../../../../../src/cluster/rpc/index.ts';
import type { ClusterReplacement, ServerStorage } from '../../../../../src/cluster/server/index.ts';
import { LanServers } from '../../../../../src/cluster/server/lan-servers.ts';
import { watchPeers } from '../../../../../src/cluster/server/leader/replaced-cluster-detection.ts';
import type { ServerStatusOf } from '../../../../../src/cluster/server/leader/server-verifier.ts';
import { VirtualClock } from '../../../../helpers/sim/virtual-clock.ts';
import { clientMember, idOf, serverMember, statusFromGossip } from '../members.ts';

const hourMs = 3_600_000;
const newServers = [serverMember(7), serverMember(8)];
const newAddresses = ['10.0.0.7:8301', '10.0.0.8:8301'];

interface Scene {
  readonly voters?: readonly number[];
  readonly members?: readonly Member[];
  /** What the other servers state in place of an empty log in a disposable directory. */
  readonly stats?: object;
  /** The servers that state that they have a volume. */
  readonly lasting?: readonly number[];
  readonly storage?: Partial<ServerStorage>;
  readonly bootstrapExpect?: number;
  /** The servers that the directory has recorded as disposable. */
  readonly disposable?: readonly number[];
  readonly statusOfPeer?: ReturnType<ServerStatusOf>;
}

function start(scene: Scene) {
  const { voters = [1, 2, 3], members = newServers, stats = {}, statusOfPeer, bootstrapExpect = 3 } = scene;
  const clock = new VirtualClock();
  const lan = new LanServers('dc1');
  lan.replace([serverMember(1), ...members]);
  const Servers = voters.map((number) => ({
    Suffrage: 0 as const,
    ID: idOf(number),
    Address: `10.0.0.${number}:8300`,
  }));
  const log = { configuration: { Servers }, leaderAddress: '' };
  const callServer = (async ({ name }: RpcServerAddress): Promise<object> => {
    const ID = lan.named(name)!.id;
    return { ID, LastIndex: 0, Storage: scene.lasting?.map(idOf).includes(ID) ? 'lasting' : 'disposable', ...stats };
  }) as CallServer;
  const statusOf: ServerStatusOf = (id, address) =>
    (id === idOf(2) ? statusOfPeer : undefined) ?? statusFromGossip(lan)(id, address);
  const stopping = new AbortController();
  onTestFinished(() => stopping.abort());
  let addresses: readonly string[] | undefined;
  const save = vi.fn<(ids: readonly string[]) => Promise<void>>();
  const onClusterReplaced = vi.fn<(replacement: ClusterReplacement) => void>((replacement) => {
    if (replacement.arePeersLost) addresses = replacement.addresses;
  });
  const ids = (scene.disposable ?? voters.slice(1)).map(idOf);
  const storage: ServerStorage = {
    kind: 'lasting',
    disposablePeers: { ids, save },
    onClusterReplaced,
    ...scene.storage,
  };
  const deps = { nodeId: idOf(1), log, lan, statusOf, callServer, clock, storage, bootstrapExpect };
  watchPeers({ ...deps, members: () => newServers }, stopping.signal);
  const replacementsAfter = async (ms: number): Promise<readonly string[] | undefined> => {
    await clock.advance(ms);
    return addresses;
  };
  return { lan, log, replacementsAfter, save, onClusterReplaced };
}

test('empty servers in disposable directories replace the peers, after they have had time to see this server', async () => {
  const { replacementsAfter } = start({});
  expect(await replacementsAfter(4_000)).toBeUndefined();
  expect(await replacementsAfter(2_000)).toEqual(newAddresses);
});

test('a server whose peers are only silent waits, and still notices servers that start much later', async () => {
  const { lan, replacementsAfter } = start({ members: [] });
  expect(await replacementsAfter(hourMs)).toBeUndefined();
  for (const member of newServers) lan.update(member);
  expect(await replacementsAfter(7_000)).toEqual(newAddresses);
});

test.each<[string, Scene]>([
  ['it has one voter', { voters: [1] }],
  ['it is empty', { voters: [] }],
  ['one server was started by mistake', { members: [serverMember(7)] }],
  ['client agents have joined', { members: [clientMember(1), clientMember(2)] }],
  ['one peer is not known to have been disposable', { disposable: [2] }],
  ['its only peer, whose release made no statement, is slow', { voters: [1, 2], disposable: [] }],
  ['it cannot bootstrap', { bootstrapExpect: 0 }],
  ['the new servers have their own volumes', { stats: { Storage: 'lasting' } }],
  ['the new servers run an earlier release', { stats: { Storage: undefined } }],
  ['the new servers have state', { stats: { LastIndex: 4 } }],
  ['a peer responds only over RPC', { statusOfPeer: 'running' }],
  ['the first probe of a peer has not ended', { statusOfPeer: 'unknown' }],
  ['a peer has a new address', { members: [...newServers, serverMember(2, { Addr: '10.0.9.2' })] }],
  ['only two of its four peers are replaced', { voters: [1, 2, 3, 4, 5] }],
])('a server keeps its state if %s', async (_, scene) => {
  expect(await start(scene).replacementsAfter(60_000)).toBeUndefined();
});

test('a server that has had a leader keeps its state when its peers are replaced later', async () => {
  const { lan, log, replacementsAfter } = start({ members: [] });
  log.leaderAddress = '10.0.0.2:8300';
  await replacementsAfter(2_000);
  log.leaderAddress = '';
  for (const member of newServers) lan.update(member);
  expect(await replacementsAfter(60_000)).toBeUndefined();
});

test('the agent learns of replacements whose predecessors may return, so that it can warn', async () => {
  const { replacementsAfter, onClusterReplaced } = start({ disposable: [] });
  await replacementsAfter(60_000);
  expect(onClusterReplaced).toHaveBeenCalledExactlyOnceWith({ addresses: newAddresses, arePeersLost: false });
});

test('disposable peers are saved once, also if they state that only after their upgrade', async () => {
  const stats: { Storage?: string | undefined } = { Storage: undefined };
  const { replacementsAfter, save } = start({ members: [serverMember(2), serverMember(3)], stats, disposable: [] });
  await replacementsAfter(60_000);
  expect(save).not.toHaveBeenCalled();
  stats.Storage = 'disposable';
  await replacementsAfter(60_000);
  expect(save).toHaveBeenCalledExactlyOnceWith([idOf(2), idOf(3)]);
});

test('a peer that returns with its own volume is removed from the record, and an absent voter stays', async () => {
  const stats = { Storage: 'disposable' };
  const { lan, replacementsAfter, save } = start({ members: [serverMember(2)], stats, disposable: [2, 3] });
  await replacementsAfter(5_000);
  lan.update(serverMember(2, { Status: memberStatus.failed }));
  await replacementsAfter(5_000);
  stats.Storage = 'lasting';
  lan.update(serverMember(2));
  await replacementsAfter(5_000);
  expect(save).toHaveBeenCalledExactlyOnceWith([idOf(3)]);
});

test('a server that has left the cluster is removed from the record', async () => {
  const { replacementsAfter, save } = start({ members: [], disposable: [2, 3, 4] });
  await replacementsAfter(5_000);
  expect(save).toHaveBeenCalledExactlyOnceWith([idOf(2), idOf(3)]);
});

test.each<[string, boolean, Scene]>([
  ['only this server has one', true, { lasting: [1] }],
  ['only another server has one', true, { lasting: [2] }],
  ['one of two voters has one', true, { lasting: [1], voters: [1, 2] }],
  ['a majority has one', false, { lasting: [2, 3] }],
  ['no server has one', false, { lasting: [] }],
  ['the only voter has one', false, { lasting: [1], voters: [1] }],
  ['the others make no statement', false, { lasting: [1], stats: { Storage: undefined } }],
  ['only an absent server may have one', false, { lasting: [], members: [serverMember(2)] }],
])('if %s, the warning about too few volumes is %s', async (_, warns, scene) => {
  const onVolumesCounted = vi.fn<(areTooFew: boolean) => void>();
  const kind = scene.lasting?.includes(1) ? 'lasting' : 'disposable';
  const storage = { kind, disposablePeers: undefined, onVolumesCounted } as const;
  await start({ members: [serverMember(2), serverMember(3)], storage, ...scene }).replacementsAfter(10_000);
  expect(onVolumesCounted).toHaveBeenLastCalledWith(warns);
});
