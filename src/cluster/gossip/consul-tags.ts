/**
 * Builds and parses the Serf tags of Consul members. The tags hold everything that other agents need in order to call a
 * node. A member counts as a server only if all of its server tags are valid.
 */
import { formatGoDurationMs } from '../../base/codec/index.ts';
import { portolanVersionTag } from '../../base/lib/index.ts';
import type { Member, MemberStatus } from '../../base/model/index.ts';
import { reconnectTimeoutTag } from './serf/reconnect-timeout.ts';

/** The Consul protocol versions that agents of the 1.8 era support. */
const consulProtocol = { current: 2, min: 2, max: 3 } as const;
const raftProtocol = 3;

/** The ACL mode of a node. A node advertises `legacy` until its servers report that the new ACL system is in use. */
export const aclModes = { disabled: '0', enabled: '1', legacy: '2' } as const;
type AclMode = (typeof aclModes)[keyof typeof aclModes];

const serverRole = 'consul';
export const clientRole = 'node';

export interface ClientTagOptions {
  readonly datacenter: string;
  /** The node ID, which is a UUID. */
  readonly nodeId: string;
  /**
   * The agent's version, without a leading `v`. The `revision` field is the start of the commit hash, or "" if there is
   * none.
   */
  readonly version: string;
  readonly revision: string;
  /** Portolan's own version. It has a separate tag, because Consul selects features by the version in `build`. */
  readonly portolanVersion?: string;
  readonly aclMode: AclMode;
}

export interface ServerTagOptions extends ClientTagOptions {
  /** Port for server RPC. */
  readonly port: number;
  /** Port of the WAN pool; undefined when there is none. */
  readonly wanPort: number | undefined;
  readonly bootstrap: boolean;
  /** The number of servers to wait for before the first election. The values 0 and 1 omit the `expect` tag. */
  readonly bootstrapExpect: number;
  readonly nonVoter: boolean;
  readonly useTls: boolean;
}

type Tags = Readonly<Record<string, string>>;

/**
 * The value that takes the place of Consul's Git revision in the `build` tag, so that operators and Portolan servers
 * can identify Portolan agents.
 */
export const portolanRevision = 'portolan';
/** An agent has this tag while the catalog may have outdated ports for it. The leader then does not revive its node. */
export const restoringTag = 'portolan_restoring';
/** The number of revision characters in the `build` tag. */
const revisionLength = 8;

/**
 * Returns the Serf tags of a client agent.
 * @param reconnectTimeoutMs How long other agents keep this agent in their member list after it has failed or left.
 * With 0, they use their default.
 */
export function consulClientTags(options: ClientTagOptions, reconnectTimeoutMs = 0): Tags {
  const timeout = reconnectTimeoutMs > 0 ? { [reconnectTimeoutTag]: formatGoDurationMs(reconnectTimeoutMs) } : {};
  return { role: clientRole, ...commonTags(options), ...timeout };
}

/**
 * Returns the Serf tags of a server.
 * @param pool The pool that receives the tags. The `wan_join_port` tag is set only in the LAN pool.
 */
export function consulServerTags(options: ServerTagOptions, pool: 'lan' | 'wan'): Tags {
  // `bootstrap_expect = 1` is equivalent to `bootstrap`.
  const bootstrap = options.bootstrap || options.bootstrapExpect === 1;
  return {
    role: serverRole,
    ...commonTags(options),
    port: String(options.port),
    raft_vsn: String(raftProtocol),
    ft_fs: '1',
    ...(pool === 'lan' && options.wanPort !== undefined ? { wan_join_port: String(options.wanPort) } : {}),
    ...(bootstrap ? { bootstrap: '1' } : {}),
    ...(options.bootstrapExpect > 1 ? { expect: String(options.bootstrapExpect) } : {}),
    ...(options.nonVoter ? { nonvoter: '1' } : {}),
    ...(options.useTls ? { use_tls: '1' } : {}),
  };
}

function commonTags({ datacenter, nodeId, version, revision, portolanVersion, aclMode }: ClientTagOptions): Tags {
  return {
    dc: datacenter,
    segment: '',
    id: nodeId,
    vsn: String(consulProtocol.current),
    vsn_min: String(consulProtocol.min),
    vsn_max: String(consulProtocol.max),
    build: `${version}:${revision.slice(0, revisionLength)}`,
    ...(portolanVersion === undefined ? {} : { [portolanVersionTag]: portolanVersion }),
    acls: aclMode,
  };
}

/** A server as its tags describe it. */
export interface ConsulServer {
  /** The server's member name. In the WAN pool it has the form `node.dc`. */
  readonly name: string;
  readonly id: string;
  readonly datacenter: string;
  readonly address: string;
  readonly port: number;
  /** The port of the WAN pool, or 0 if the tag is missing. */
  readonly wanJoinPort: number;
  readonly segment: string;
  readonly bootstrap: boolean;
  readonly expect: number;
  readonly nonVoter: boolean;
  readonly useTls: boolean;
  /** The server's version, as `major.minor.patch`. */
  readonly build: string;
  /** Whether the server runs Portolan, which supports extensions to Consul's protocol. */
  readonly isPortolan: boolean;
  readonly version: number;
  readonly raftVersion: number;
  /** The `acls` tag, or "3" if the tag is missing. */
  readonly acls: string;
  /** The values of the `ft_` feature tags, keyed by name without the prefix. */
  readonly features: ReadonlyMap<string, number>;
  readonly status: MemberStatus;
}

/** The ACL mode of a member without an `acls` tag. It is never sent. */
const aclModeUnknown = '3';

/** Parses the server tags of a member. Returns null if the member is not a valid server. */
export function parseConsulServer(member: Member): ConsulServer | null {
  const { Tags } = member;
  if (Tags['role'] !== serverRole) return null;
  const port = integer(Tags['port'] ?? '');
  const version = integer(Tags['vsn'] ?? '');
  const expect = integer(Tags['expect'] ?? '0');
  const wanJoinPort = integer(Tags['wan_join_port'] ?? '0');
  const raftVersion = integer(Tags['raft_vsn'] ?? '0');
  const build = consulBuild(Tags);
  if (port === null || version === null || expect === null || wanJoinPort === null || raftVersion === null) return null;
  if (build === null) return null;
  const features = new Map<string, number>();
  for (const [key, value] of Object.entries(Tags)) {
    if (key.startsWith('ft_')) {
      const number = integer(value);
      if (number === null) return null;
      features.set(key.slice('ft_'.length), number);
    }
    if (key.startsWith('sl_') && integer(value.slice(value.lastIndexOf(':') + 1)) === null) return null;
  }
  return {
    name: member.Name,
    id: Tags['id'] ?? '',
    datacenter: Tags['dc'] ?? '',
    address: member.Addr,
    port,
    wanJoinPort,
    segment: Tags['segment'] ?? '',
    bootstrap: 'bootstrap' in Tags,
    expect,
    nonVoter: 'nonvoter' in Tags,
    useTls: 'use_tls' in Tags,
    build,
    isPortolan: Tags['build']?.endsWith(`:${portolanRevision}`) ?? false,
    version,
    raftVersion,
    acls: Tags['acls'] ?? aclModeUnknown,
    features,
    status: member.Status,
  };
}

/** Returns the `major.minor.patch` version in the `build` tag, or null. */
export function consulBuild(tags: Tags): string | null {
  return /(?<!\d)\d+\.\d+\.\d+/.exec(tags['build'] ?? '')?.[0] ?? null;
}

function integer(text: string): number | null {
  if (!/^[+-]?\d+$/.test(text)) return null;
  const number = Number(text);
  return Number.isSafeInteger(number) ? number : null;
}

/** The name of a server in the WAN pool. */
export function wanName(nodeName: string, datacenter: string): string {
  return `${nodeName}.${datacenter}`;
}
