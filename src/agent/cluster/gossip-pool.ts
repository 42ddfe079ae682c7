/**
 * Creates a Serf instance with the settings, tags and files of a Consul agent. The LAN pool contains all agents of a
 * datacenter, and the WAN pool contains the servers of all datacenters.
 */
import type { Config } from '../../base/config/index.ts';
import {
  consulSettings,
  createSerf,
  lanProfile,
  type MemberlistProfile,
  type Serf,
  type SerfEvent,
  type SerfOptions,
  type Tags,
  wanProfile,
} from '../../cluster/gossip/index.ts';
import type {
  AppendFile,
  Clock,
  DatagramNetwork,
  FileStore,
  Logger,
  Metrics,
  Random,
  StreamNetwork,
} from '../../base/interfaces/index.ts';
import { openPoolKeyring } from './pool-keyring.ts';

export type PoolKind = 'lan' | 'wan';

/**
 * The time after which a node with another address may take the name of a dead member, in ms. Consul uses the same
 * value.
 */
const deadNodeReclaimMs = 30_000;

export interface GossipDeps {
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly datagrams: DatagramNetwork;
  readonly streams: StreamNetwork;
  /** Resolves a host name. */
  readonly resolve: (host: string) => Promise<readonly string[]>;
  /** The data directory. If undefined, nothing is persisted. */
  readonly files: FileStore | undefined;
  /** Opens an append-only file in the data directory. If undefined, nothing is persisted. */
  readonly openJournal: ((path: string) => AppendFile) | undefined;
}

export interface PoolIdentity {
  /** The node name. In the WAN pool it has the datacenter as a suffix. */
  readonly name: string;
  readonly tags: Tags;
  /** The address that is advertised to other members. */
  readonly advertise: string;
  /** The port that is advertised to other members. Behind NAT, it may differ from the bound port. */
  readonly advertisePort: number;
}

export interface PoolHooks extends Pick<
  SerfOptions,
  'validateMerge' | 'validateMember' | 'onEvent' | 'onNameConflict' | 'onPinged'
> {
  /** Receives the keys at the start and after each change, which is confirmed only when it has resolved. */
  readonly onKeys?: (keys: readonly Uint8Array[]) => Promise<void>;
}

/**
 * Creates the Serf instance for the LAN or WAN pool. The instance binds no port until its `start` method is called.
 * @throws Error if the keyring file is unreadable or contains no keys.
 */
export async function createGossipPool(
  kind: PoolKind,
  config: Config,
  identity: PoolIdentity,
  { onKeys, ...hooks }: PoolHooks,
  deps: GossipDeps,
): Promise<Serf> {
  const { addresses, gossip } = config;
  const isLan = kind === 'lan';
  const logger = deps.logger.named(`${config.server.enabled ? 'server' : 'client'}.serf.${kind}`);
  const keys = await openPoolKeyring({
    pool: kind,
    encrypt: gossip.encrypt,
    files: gossip.disableKeyringFile ? undefined : deps.files,
    logger,
  });
  await onKeys?.(keys?.keyring.keys ?? []);
  const saveKeyring = async (changed: readonly Uint8Array[]): Promise<void> => {
    await Promise.all([keys?.save(changed), onKeys?.(changed)]);
  };
  const onEvent = (event: SerfEvent): void => {
    if (event.type === 'member-join' && event.members.some(({ Name }) => Name !== identity.name)) {
      keys
        ?.confirm()
        .catch((error: unknown) => logger.warn('failed to record that the gossip key is confirmed', { error }));
    }
    hooks.onEvent(event);
  };
  const port = isLan ? config.ports.serfLan : config.ports.serfWan;
  const snapshotFile = deps.openJournal?.(isLan ? 'serf/local.snapshot' : 'serf/remote.snapshot');
  return createSerf({
    nodeName: identity.name,
    tags: identity.tags,
    bind: { address: isLan ? addresses.serfLan : addresses.serfWan, port },
    advertise: { address: identity.advertise, port: identity.advertisePort },
    profile: profileOf(kind, config),
    settings: {
      ...consulSettings,
      reconnectTimeoutMs: isLan ? config.reconnectTimeoutMs : config.reconnectTimeoutWanMs,
    },
    ...(keys === undefined ? {} : { keyring: keys.keyring, saveKeyring }),
    verifyIncoming: gossip.verifyIncoming,
    verifyOutgoing: gossip.verifyOutgoing,
    allowedNetworks: isLan ? addresses.serfLanAllowedCidrs : addresses.serfWanAllowedCidrs,
    resolve: deps.resolve,
    ...(snapshotFile === undefined ? {} : { snapshotFile }),
    rejoinAfterLeave: config.join.rejoinAfterLeave,
    coordinates: !config.disableCoordinates,
    ...hooks,
    onEvent,
    clock: deps.clock,
    random: deps.random,
    datagrams: deps.datagrams,
    streams: deps.streams,
    logger,
    metrics: deps.metrics,
  });
}

function profileOf(kind: PoolKind, { gossip }: Config): MemberlistProfile {
  const [base, configured] = kind === 'lan' ? [lanProfile, gossip.lan] : [wanProfile, gossip.wan];
  return {
    ...base,
    gossipIntervalMs: configured.gossipIntervalMs,
    gossipNodes: configured.gossipNodes,
    probeIntervalMs: configured.probeIntervalMs,
    probeTimeoutMs: configured.probeTimeoutMs,
    suspicionMultiplier: configured.suspicionMult,
    retransmitMultiplier: configured.retransmitMult,
    deadNodeReclaimMs,
  };
}
