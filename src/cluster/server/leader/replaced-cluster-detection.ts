/**
 * Detects that all other voters of this server's stored cluster have been replaced by empty servers, as after
 * `docker compose down` and `up` if only this server's directory is a mount. Such a group never elects a leader, because
 * this server waits for its former peers, and the others do not bootstrap beside it.
 *
 * Silence proves nothing, because peers can be slow to start. The evidence is that as many other servers state over RPC
 * that their log is empty, and that their directory does not outlast their container. A peer with a lasting directory can
 * always return, so the state is given up only if each former voter has stated that its own directory was disposable too.
 */
import type { ConsulServer } from '../../gossip/index.ts';
import { type Clock, sleep } from '../../../base/interfaces/index.ts';
import { hostPort } from '../../../base/lib/index.ts';
import type { Member, ServerStats } from '../../../base/model/index.ts';
import type { CallServer } from '../../rpc/index.ts';
import { votersOf } from '../../raft/index.ts';
import { isAlive, type LanServers, raftAddress, raftId } from '../lan-servers.ts';
import type { CommandLog } from '../log/command-log.ts';
import type { ServerStorage } from '../server-options.ts';
import type { ServerStatusOf } from './server-verifier.ts';

/** The pause between two examinations, in ms. */
const intervalMs = 1_000;
/** The pause on a server that only warns, in ms. It is longer, because no decision depends on the result. */
const warningIntervalMs = 5_000;
/** The timeout of a request, in ms. It allows for a TLS handshake with a busy server. */
const requestTimeoutMs = 3_000;
/**
 * How long the evidence must hold, in ms. Meanwhile, the other servers finish their attempt to bootstrap, which would
 * otherwise include this server's former ID.
 */
const confirmationMs = 5_000;

interface ReplacedClusterDeps {
  readonly nodeId: string;
  readonly log: Pick<CommandLog, 'configuration' | 'leaderAddress'>;
  readonly lan: LanServers;
  readonly statusOf: ServerStatusOf;
  readonly callServer: CallServer;
  readonly clock: Clock;
  readonly storage: ServerStorage;
  readonly bootstrapExpect: number;
  readonly members: () => readonly Member[];
}

/** Calls the callbacks of `storage` in the background, until the signal aborts. */
export function watchPeers(deps: ReplacedClusterDeps, signal: AbortSignal): void {
  const { nodeId, log, storage } = deps;
  const { disposablePeers, onClusterReplaced, onVolumesCounted } = storage;
  if (disposablePeers === undefined && onVolumesCounted === undefined) return;
  const disposableIds = new Set(disposablePeers?.ids);
  void trackDisposablePeers(deps, disposableIds, signal);
  // The other servers no longer try to bootstrap once they have seen this one's peers, so it must be able to do that.
  if (onClusterReplaced === undefined || deps.bootstrapExpect === 0) return;
  void awaitReplacements(deps, signal).then((servers) => {
    if (servers === undefined) return;
    const members = deps.members().filter(({ Name }) => servers.some(({ name }) => name === Name));
    onClusterReplaced({
      addresses: members.map(({ Addr, Port }) => hostPort(Addr, Port)),
      arePeersLost: votersOf(log.configuration).every(({ ID }) => ID === nodeId || disposableIds.has(ID)),
    });
  });
}

/**
 * A server is asked from its join on, so that its statement is saved before it votes. It is asked again after an absence,
 * in which it may have got a volume, and for as long as it runs a release that makes no statement.
 */
async function trackDisposablePeers(
  deps: ReplacedClusterDeps,
  disposableIds: Set<string>,
  signal: AbortSignal,
): Promise<void> {
  const { nodeId, log, lan, clock, storage } = deps;
  const pauseMs = storage.disposablePeers === undefined ? warningIntervalMs : intervalMs;
  let askedIds = new Set<string>();
  while (!signal.aborted) {
    const before = [...disposableIds].join();
    const alive = lan.all.filter((server) => isAlive(server) && raftId(server) !== nodeId);
    askedIds = new Set(alive.map(raftId).filter((id) => askedIds.has(id)));
    for (const server of alive.filter((each) => !askedIds.has(raftId(each)))) {
      const kind = (await readStats(deps, server))?.Storage;
      if (kind === undefined) continue;
      askedIds.add(raftId(server));
      if (kind === 'disposable') disposableIds.add(raftId(server));
      else disposableIds.delete(raftId(server));
    }
    const currentIds = new Set([...askedIds, ...log.configuration.Servers.map(({ ID }) => ID)]);
    for (const id of disposableIds) if (!currentIds.has(id)) disposableIds.delete(id);
    if (!signal.aborted && [...disposableIds].join() !== before)
      await storage.disposablePeers?.save([...disposableIds]);
    storage.onVolumesCounted?.(hasTooFewVolumes(deps, askedIds, disposableIds));
    await sleep(clock, pauseMs, signal).catch(() => undefined);
  }
}

/** A voter that has made no statement may have either kind of directory, so it causes no warning. */
function hasTooFewVolumes(
  { nodeId, log, storage }: ReplacedClusterDeps,
  askedIds: ReadonlySet<string>,
  disposableIds: ReadonlySet<string>,
): boolean {
  const voters = votersOf(log.configuration).map(({ ID }) => ID);
  const remaining = voters.filter((id) => (id === nodeId ? storage.kind === 'lasting' : !disposableIds.has(id)));
  return remaining.length <= voters.length / 2 && remaining.some((id) => id === nodeId || askedIds.has(id));
}

/** Returns the servers that have replaced the peers, or undefined as soon as the stored cluster responds or the signal aborts. */
async function awaitReplacements(
  deps: ReplacedClusterDeps,
  signal: AbortSignal,
): Promise<readonly ConsulServer[] | undefined> {
  const { nodeId, log, clock, statusOf } = deps;
  const voters = votersOf(log.configuration);
  if (voters.length <= 1) return undefined;
  const peers = voters.filter(({ ID }) => ID !== nodeId);
  let sinceMs: number | undefined;
  for (;;) {
    const replacements = await findEmptyServers(deps);
    if (signal.aborted || isClusterPresent(deps)) return undefined;
    const areAllAbsent = peers.every(({ ID, Address }) => statusOf(ID, Address) === 'absent');
    sinceMs = areAllAbsent && replacements.length >= peers.length ? (sinceMs ?? clock.monotonicMs()) : undefined;
    if (sinceMs !== undefined && clock.monotonicMs() - sinceMs >= confirmationMs) return replacements;
    await sleep(clock, intervalMs, signal).catch(() => undefined);
  }
}

function isClusterPresent({ nodeId, log, lan, statusOf }: ReplacedClusterDeps): boolean {
  if (log.leaderAddress !== '') return true;
  return log.configuration.Servers.some(({ ID, Address }) => {
    // Gossip finds a peer at a new address.
    const isMember = lan.all.some((server) => isAlive(server) && raftId(server) === ID);
    return ID !== nodeId && (isMember || statusOf(ID, Address) === 'running');
  });
}

async function findEmptyServers(deps: ReplacedClusterDeps): Promise<ConsulServer[]> {
  const { nodeId, lan, statusOf } = deps;
  const empty: ConsulServer[] = [];
  for (const server of lan.all) {
    const id = raftId(server);
    if (id === nodeId || !isAlive(server) || statusOf(id, raftAddress(server)) !== 'running') continue;
    const stats = await readStats(deps, server);
    if (stats?.Storage === 'disposable' && stats.LastIndex === 0) empty.push(server);
  }
  return empty;
}

/** Returns undefined unless this very server responds. */
async function readStats({ callServer }: ReplacedClusterDeps, server: ConsulServer): Promise<ServerStats | undefined> {
  const request = callServer(server, 'Status.RaftStats', null, { timeoutMs: requestTimeoutMs });
  const stats = await request.catch(() => undefined);
  return stats?.ID === server.id ? stats : undefined;
}
