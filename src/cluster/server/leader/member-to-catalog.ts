/**
 * Converts a gossip member to a catalog command. The leader writes the node, its `serfHealth` check and, for servers,
 * the `consul` service. Unchanged members produce no command, so a full reconciliation normally adds no log entries.
 */
import type { ConsulServer } from '../../gossip/index.ts';
import {
  consulServiceId,
  consulServiceName,
  emptyCheckDefinition,
  emptyConnect,
  emptyProxy,
  type HealthCheck,
  type Member,
  memberMetaKeys,
  memberStatus,
  type NodeService,
  type RegisterRequest,
  revocationRole,
  serfHealthAliveOutput,
  serfHealthCheckId,
  serfHealthCheckName,
  type Unindexed,
} from '../../../base/model/index.ts';
import type { Command, StateStore } from '../../state/index.ts';

/** The fields of a gossip member that the catalog needs. */
export interface ReconciledMember {
  readonly name: string;
  readonly address: string;
  /** The member's `id` tag, or "" if it has none. */
  readonly id: string;
  readonly status: 'alive' | 'failed' | 'left';
  /** Set only for servers. */
  readonly server?: { readonly port: number; readonly meta: Readonly<Record<string, string>> };
}

const serfHealthFailedOutput = 'Agent not live or unreachable';

/**
 * Extracts the catalog fields of a member.
 * @param server the parsed server, if the member is one.
 */
export function reconciledMember(member: Member, server: ConsulServer | undefined): ReconciledMember {
  return {
    name: member.Name,
    address: member.Addr,
    id: member.Tags['id'] ?? '',
    status: member.Status === memberStatus.alive ? 'alive' : 'failed',
    ...(server && { server: { port: server.port, meta: serverMeta(member, server) } }),
  };
}

/** Returns the metadata of the `consul` service. */
function serverMeta(member: Member, server: ConsulServer): Readonly<Record<string, string>> {
  return {
    // Consul reports "false" here even for a non-voting server.
    non_voter: 'false',
    raft_version: String(server.raftVersion),
    serf_protocol_current: String(member.ProtocolCur),
    serf_protocol_min: String(member.ProtocolMin),
    serf_protocol_max: String(member.ProtocolMax),
    version: server.build,
  };
}

/** Returns the next command that updates the catalog to match the member, or undefined if it already matches. */
export function reconcileMember(store: StateStore, datacenter: string, member: ReconciledMember): Command | undefined {
  const row = store.node(member.name);
  if (member.status === 'left') {
    return row && { type: 'Deregister', request: { Datacenter: datacenter, Node: member.name } };
  }
  const alive = member.status === 'alive';
  const status = alive ? 'passing' : 'critical';
  if (row === undefined && !alive) return undefined;
  const { server } = member;
  const stored = store.nodeService(member.name, consulServiceId);
  // A server has become a client agent. The metadata shows that the leader, and not a user, has registered the service.
  if (alive && server === undefined && stored?.Meta?.['raft_version'] !== undefined) {
    return { type: 'Deregister', request: { Datacenter: datacenter, Node: member.name, ServiceID: consulServiceId } };
  }
  // `SkipNodeUpdate` is set unless the stored node is outdated, so the command creates a missing node but does not
  // overwrite an existing one. The agent may register itself between this read and the write, and overwriting would
  // erase its node metadata until its next full sync, as happens in Consul.
  const isLocal = row?.Datacenter === datacenter;
  // A new letter case renames the node, which deletes its checks. It must happen in the command that writes `serfHealth`.
  const isRenamed = alive && row?.Node !== member.name && member.id !== '';
  const isNodeCurrent =
    row === undefined || (isLocal && !isRenamed && row.Address === member.address && row.ID === member.id);
  const unchanged =
    isLocal &&
    !isRenamed &&
    row.Address === member.address &&
    store.nodeCheck(member.name, serfHealthCheckId)?.Status === status &&
    (!alive || server === undefined || sameMeta(stored?.Meta, server.meta));
  if (unchanged) return undefined;
  // The node of a revoked host is marked again when it is created, as after a restart of its agent.
  const revocation = store.acl.roleByName(revocationRole(datacenter, member.name).Name).result;
  const isRevoked = server === undefined && revocation !== null;
  const meta = isRevoked ? { ...row?.Meta, [memberMetaKeys.revoked]: 'true' } : row?.Meta;
  const request: RegisterRequest = {
    Datacenter: datacenter,
    Node: member.name,
    ID: member.id,
    Address: member.address,
    // The tagged addresses and node metadata that the agent registered are preserved. For a failed member, only the
    // check is written.
    TaggedAddresses: (alive && row?.TaggedAddresses) || null,
    NodeMeta: (alive && meta) || null,
    Service: alive && server !== undefined ? consulService(server) : null,
    Check: serfHealth(member.name, status, alive ? serfHealthAliveOutput : serfHealthFailedOutput),
    SkipNodeUpdate: !alive || isNodeCurrent,
  };
  return { type: 'Register', request };
}

function consulService(server: NonNullable<ReconciledMember['server']>): Unindexed<NodeService> {
  return {
    Kind: '',
    ID: consulServiceId,
    Service: consulServiceName,
    Tags: null,
    Address: '',
    TaggedAddresses: null,
    Meta: server.meta,
    Port: server.port,
    Weights: { Passing: 1, Warning: 1 },
    EnableTagOverride: false,
    Proxy: emptyProxy,
    Connect: emptyConnect,
  };
}

function serfHealth(node: string, status: string, output: string): Unindexed<HealthCheck> {
  return {
    Node: node,
    CheckID: serfHealthCheckId,
    Name: serfHealthCheckName,
    Status: status,
    Notes: '',
    Output: output,
    ServiceID: '',
    ServiceName: '',
    ServiceTags: null,
    Type: '',
    Definition: emptyCheckDefinition,
  };
}

function sameMeta(a: NodeService['Meta'] | undefined, b: Readonly<Record<string, string>>): boolean {
  const keys = Object.keys(b);
  return !!a && Object.keys(a).length === keys.length && keys.every((key) => a[key] === b[key]);
}
