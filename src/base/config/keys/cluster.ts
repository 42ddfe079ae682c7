/** The keys for cluster membership, servers and gossip. */
import { bool, computed, countMax, duration, expandTemplates, int, list, toCidrs } from './key-types.ts';

/**
 * The pause that replaces a retry interval of zero or less. Consul retries without any pause in that case, which makes
 * an agent without servers use a whole CPU core.
 */
const immediateRetry = { use: '100ms' };

/** Treats a negative count as unlimited. Consul does the same, because it converts the count to an unsigned integer. */
const unlimited = (warning: string): { use: number; warning: string } => ({ use: countMax, warning });

export const joinKeys = {
  retry_join: list('join.retry', {
    convert: expandTemplates,
    reloadable: true,
    help: 'The members to join: IP addresses, DNS names or queries such as `"provider=aws tag_key=K tag_value=V"`. The agent retries until one responds, and again whenever a client knows no server or a server has no leader.',
  }),
  retry_join_wan: list('join.retryWan', {
    convert: expandTemplates,
    reloadable: true,
    describedWith: 'retry_join',
  }),
  retry_interval: duration('join.retryIntervalMs', {
    default: '30s',
    zero: immediateRetry,
    negative: immediateRetry,
    help: 'The time between attempts to join.',
  }),
  retry_interval_wan: duration('join.retryIntervalWanMs', {
    default: '30s',
    zero: immediateRetry,
    negative: immediateRetry,
    describedWith: 'retry_interval',
  }),
  retry_max: int('join.retryMax', {
    default: 0,
    help: 'The attempts of the initial join before the agent exits. 0 means unlimited.',
  }),
  retry_max_wan: int('join.retryMaxWan', { default: 0, describedWith: 'retry_max' }),
  start_join: list('join.start', {
    convert: expandTemplates,
    help: 'The members to join once. Startup fails if none responds.',
  }),
  start_join_wan: list('join.startWan', {
    convert: expandTemplates,
    describedWith: 'start_join',
  }),
  rejoin_after_leave: bool('join.rejoinAfterLeave', {
    help: 'Rejoins the known members at startup, even after a leave.',
  }),
  leave_on_terminate: computed('leaveOnTerminate', 'bool', {
    help: 'Leaves the cluster gracefully on SIGTERM. Default: true for client agents.',
  }),
  skip_leave_on_interrupt: computed('skipLeaveOnInterrupt', 'bool', {
    help: 'Exits on SIGINT without leaving the cluster. Default: true for servers.',
  }),
  reconnect_timeout: duration('reconnectTimeoutMs', {
    default: '72h',
    zero: 'default',
    help: 'How long a failed member stays in the member list.',
  }),
  advertise_reconnect_timeout: duration('advertiseReconnectTimeoutMs', {
    default: '0s',
    negative: 'ignored',
    help: 'How long others keep this client agent in the member list and the catalog after it fails or leaves. `0s` leaves that to them. Consul 1.8 ignores it.',
  }),
  reconnect_timeout_wan: duration('reconnectTimeoutWanMs', {
    default: '72h',
    zero: 'default',
    describedWith: 'reconnect_timeout',
  }),
};

export const serverKeys = {
  server: bool('server.enabled', { dev: true, help: 'Runs the agent as a server.' }),
  bootstrap: bool('server.bootstrap', { help: 'Lets a single server elect itself as leader.' }),
  bootstrap_expect: int('server.bootstrapExpect', {
    default: 0,
    help: 'The number of servers to wait for before the first election.',
  }),
  raft_snapshot_threshold: int('raft.snapshotThreshold', {
    default: 16_384,
    zero: 'default',
    negative: unlimited('the server never takes a snapshot'),
    max: countMax,
    help: 'The number of Raft log entries between snapshots. Large entries [trigger one earlier](limits.md#stored-data).',
  }),
  raft_snapshot_interval: duration('raft.snapshotIntervalMs', {
    default: '30s',
    zero: 'default',
    negative: 'ignored',
    help: 'How often the server checks that threshold.',
  }),
  raft_trailing_logs: int('raft.trailingLogs', {
    default: 10_240,
    zero: 'default',
    negative: unlimited('the server never deletes log entries'),
    max: countMax,
    help: 'The log entries that are kept after a snapshot for lagging followers.',
  }),
  'performance.raft_multiplier': int('performance.raftMultiplier', {
    default: 5,
    dev: 1,
    help: 'Scales the election timeouts, from 1 (fastest failover) to 10.',
  }),
  'performance.leave_drain_time': duration('performance.leaveDrainTimeMs', {
    default: '5s',
    help: 'How long a leaving server still handles requests.',
  }),
  'performance.rpc_hold_timeout': duration('performance.rpcHoldTimeoutMs', {
    default: '7s',
    help: 'How long an RPC request waits for a new leader.',
  }),
  'performance.remember_answers': bool('performance.rememberAnswers', {
    default: true,
    reloadable: true,
    help: 'Reuses HTTP and DNS responses until their data changes.',
  }),
  'performance.resident_check_shell': bool('performance.residentCheckShell', {
    reloadable: true,
    help: 'Runs command checks through [one shell that stays in the container](../guides/checks.md#the-resident-shell), which saves CPU time. The secrets from `cluster init` turn it on.',
  }),
  'performance.service_view': bool('performance.serviceView', {
    default: true,
    reloadable: true,
    help: 'Lets a client agent answer DNS and stale service reads locally, even without a server.',
  }),
  'autopilot.cleanup_dead_servers': bool('autopilot.cleanupDeadServers', {
    default: true,
    help: 'Removes failed servers if a quorum remains.',
  }),
  'autopilot.last_contact_threshold': duration('autopilot.lastContactThresholdMs', {
    default: '200ms',
    help: 'How far a healthy server may lag behind the leader, in time and in log entries.',
  }),
  'autopilot.max_trailing_logs': int('autopilot.maxTrailingLogs', {
    default: 250,
    negative: unlimited('a server counts as healthy however far it lags'),
    max: countMax,
    describedWith: 'autopilot.last_contact_threshold',
  }),
  'autopilot.min_quorum': int('autopilot.minQuorum', {
    default: 0,
    negative: 'ignored',
    max: countMax,
    help: 'The number of servers that must remain when failed ones are removed. With a cluster secret, 0 keeps a failed voter until it is replaced.',
  }),
  'autopilot.server_stabilization_time': duration('autopilot.serverStabilizationTimeMs', {
    default: '10s',
    help: 'How long a new server must be healthy before it votes.',
  }),
  session_ttl_min: duration('server.sessionTtlMinMs', {
    default: '10s',
    zero: 'default',
    help: 'The minimum TTL of a session.',
  }),
  'config_entries.bootstrap': computed('server.configEntries', 'freeforms', {
    help: 'Config entries to create unless they exist.',
  }),
};

export const gossipKeys = {
  'gossip_lan.gossip_interval': duration('gossip.lan.gossipIntervalMs', {
    default: '200ms',
    dev: '100ms',
    help: 'The time between gossip rounds. 0 disables them.',
  }),
  'gossip_lan.gossip_nodes': int('gossip.lan.gossipNodes', {
    default: 3,
    help: 'The members that receive updates in each round.',
  }),
  'gossip_lan.probe_interval': duration('gossip.lan.probeIntervalMs', {
    default: '1s',
    dev: '100ms',
    help: 'The time between probes for failed members. 0 disables them.',
  }),
  'gossip_lan.probe_timeout': duration('gossip.lan.probeTimeoutMs', {
    default: '500ms',
    dev: '100ms',
    help: 'The timeout of a probe.',
  }),
  'gossip_lan.suspicion_mult': int('gossip.lan.suspicionMult', {
    default: 4,
    dev: 3,
    help: 'Scales the time until an unresponsive member is declared failed. Higher values cause fewer false positives.',
  }),
  'gossip_lan.retransmit_mult': int('gossip.lan.retransmitMult', {
    default: 4,
    help: 'Scales how often each update is retransmitted.',
  }),
  'gossip_wan.gossip_interval': duration('gossip.wan.gossipIntervalMs', {
    default: '500ms',
    dev: '100ms',
    describedWith: 'gossip_lan.gossip_interval',
  }),
  'gossip_wan.gossip_nodes': int('gossip.wan.gossipNodes', {
    default: 3,
    describedWith: 'gossip_lan.gossip_nodes',
  }),
  'gossip_wan.probe_interval': duration('gossip.wan.probeIntervalMs', {
    default: '5s',
    dev: '100ms',
    describedWith: 'gossip_lan.probe_interval',
  }),
  'gossip_wan.probe_timeout': duration('gossip.wan.probeTimeoutMs', {
    default: '3s',
    dev: '100ms',
    describedWith: 'gossip_lan.probe_timeout',
  }),
  'gossip_wan.suspicion_mult': int('gossip.wan.suspicionMult', {
    default: 6,
    dev: 3,
    describedWith: 'gossip_lan.suspicion_mult',
  }),
  'gossip_wan.retransmit_mult': int('gossip.wan.retransmitMult', {
    default: 4,
    describedWith: 'gossip_lan.retransmit_mult',
  }),
  serf_lan: computed('addresses.serfLan', 'string', {
    help: 'The listen address for gossip. Default: `bind_addr`.',
  }),
  serf_wan: computed('addresses.serfWan', 'string', { describedWith: 'serf_lan' }),
  serf_lan_allowed_cidrs: list('addresses.serfLanAllowedCidrs', {
    convert: toCidrs,
    help: 'The networks (CIDR) from which members are accepted. Default: all.',
  }),
  serf_wan_allowed_cidrs: list('addresses.serfWanAllowedCidrs', {
    convert: toCidrs,
    describedWith: 'serf_lan_allowed_cidrs',
  }),
  disable_coordinates: bool('disableCoordinates', {
    help: 'Disables the latency estimates between members.',
  }),
};
