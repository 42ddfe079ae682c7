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
    help: 'The cluster members to join. The agent retries until one responds, and again whenever a client knows no server or a server has no leader. Accepts IP addresses, DNS names and cloud auto-join queries: `"provider=aws tag_key=K tag_value=V"`.',
  }),
  retry_join_wan: list('join.retryWan', {
    convert: expandTemplates,
    reloadable: true,
    help: 'Like `retry_join`, for the servers of other datacenters.',
  }),
  retry_interval: duration('join.retryIntervalMs', {
    default: '30s',
    zero: immediateRetry,
    negative: immediateRetry,
    help: 'The time between attempts of `retry_join`.',
  }),
  retry_interval_wan: duration('join.retryIntervalWanMs', {
    default: '30s',
    zero: immediateRetry,
    negative: immediateRetry,
    help: 'The time between attempts of `retry_join_wan`.',
  }),
  retry_max: int('join.retryMax', {
    default: 0,
    help: 'The maximum number of attempts of the initial join before the agent exits. 0 means unlimited.',
  }),
  retry_max_wan: int('join.retryMaxWan', { default: 0, help: 'Like `retry_max`, for `retry_join_wan`.' }),
  start_join: list('join.start', {
    convert: expandTemplates,
    help: 'The cluster members to join once at startup. Startup fails if none responds.',
  }),
  start_join_wan: list('join.startWan', {
    convert: expandTemplates,
    help: 'Like `start_join`, for the servers of other datacenters.',
  }),
  rejoin_after_leave: bool('join.rejoinAfterLeave', {
    help: 'Rejoins the previously known members at startup, even after a graceful leave.',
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
    help: 'The time after which a failed member is removed from the member list.',
  }),
  advertise_reconnect_timeout: duration('advertiseReconnectTimeoutMs', {
    default: '0s',
    negative: 'ignored',
    help: 'The time after which other agents remove this client agent from the member list and the catalog once it has failed or left. `0s` leaves that to their own settings. Consul 1.8 ignores it.',
  }),
  reconnect_timeout_wan: duration('reconnectTimeoutWanMs', {
    default: '72h',
    zero: 'default',
    help: 'Like `reconnect_timeout`, for gossip between datacenters.',
  }),
};

export const serverKeys = {
  server: bool('server.enabled', { dev: true, help: 'Runs the agent as a server.' }),
  bootstrap: bool('server.bootstrap', { help: 'Lets this server elect itself as leader. Use it for a single server.' }),
  bootstrap_expect: int('server.bootstrapExpect', {
    default: 0,
    help: 'The number of servers to wait for before the first leader election. It has no effect afterwards.',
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
    help: 'How often the server checks whether `raft_snapshot_threshold` has been reached.',
  }),
  raft_trailing_logs: int('raft.trailingLogs', {
    default: 10_240,
    zero: 'default',
    negative: unlimited('the server never deletes log entries'),
    max: countMax,
    help: 'The number of log entries that are kept after a snapshot so that lagging followers can catch up.',
  }),
  'performance.raft_multiplier': int('performance.raftMultiplier', {
    default: 5,
    dev: 1,
    help: 'Scales all leader election timeouts, from 1 to 10. 1 gives the fastest failover.',
  }),
  'performance.leave_drain_time': duration('performance.leaveDrainTimeMs', {
    default: '5s',
    help: 'How long a server continues to handle requests while it leaves the cluster.',
  }),
  'performance.rpc_hold_timeout': duration('performance.rpcHoldTimeoutMs', {
    default: '7s',
    help: 'How long an RPC request waits for a new leader.',
  }),
  'performance.remember_answers': bool('performance.rememberAnswers', {
    default: true,
    reloadable: true,
    help: 'Enables the response cache, which reuses HTTP and DNS responses until the data that they depend on changes.',
  }),
  'performance.resident_check_shell': bool('performance.residentCheckShell', {
    reloadable: true,
    help: 'Runs the command checks of a container through [one shell that stays in it](../guides/containers.md#the-cost-of-checks), which needs much less CPU time than an exec for each run. The secrets from `cluster init` turn it on.',
  }),
  'performance.service_view': bool('performance.serviceView', {
    default: true,
    reloadable: true,
    help: 'Lets a client agent serve DNS and stale service reads from its local view, also while no server responds.',
  }),
  'autopilot.cleanup_dead_servers': bool('autopilot.cleanupDeadServers', {
    default: true,
    help: 'Removes failed servers automatically, provided that a quorum remains.',
  }),
  'autopilot.last_contact_threshold': duration('autopilot.lastContactThresholdMs', {
    default: '200ms',
    help: 'How long a server can be out of contact with the leader before it is considered unhealthy.',
  }),
  'autopilot.max_trailing_logs': int('autopilot.maxTrailingLogs', {
    default: 250,
    negative: unlimited('a server counts as healthy however far it lags'),
    max: countMax,
    help: 'How many log entries a server can lag behind the leader before it is considered unhealthy.',
  }),
  'autopilot.min_quorum': int('autopilot.minQuorum', {
    default: 0,
    negative: 'ignored',
    max: countMax,
    help: 'The minimum number of servers that must remain when failed servers are removed automatically. With a cluster secret, 0 keeps a failed voter until it is replaced.',
  }),
  'autopilot.server_stabilization_time': duration('autopilot.serverStabilizationTimeMs', {
    default: '10s',
    help: 'How long a new server must be healthy before it becomes a voter.',
  }),
  session_ttl_min: duration('server.sessionTtlMinMs', {
    default: '10s',
    zero: 'default',
    help: 'The minimum TTL of a session. Clients use sessions to hold locks in the key-value store.',
  }),
  'config_entries.bootstrap': computed('server.configEntries', 'freeforms', {
    help: 'Config entries (cluster-wide settings for services and proxies) to create if no entry of that name exists.',
  }),
};

export const gossipKeys = {
  'gossip_lan.gossip_interval': duration('gossip.lan.gossipIntervalMs', {
    default: '200ms',
    dev: '100ms',
    help: 'The time between gossip rounds, in which the agent sends updates to other members. 0 disables the rounds.',
  }),
  'gossip_lan.gossip_nodes': int('gossip.lan.gossipNodes', {
    default: 3,
    help: 'The number of members that receive updates in each round.',
  }),
  'gossip_lan.probe_interval': duration('gossip.lan.probeIntervalMs', {
    default: '1s',
    dev: '100ms',
    help: 'The time between probes, which detect failed members. 0 disables the probes.',
  }),
  'gossip_lan.probe_timeout': duration('gossip.lan.probeTimeoutMs', {
    default: '500ms',
    dev: '100ms',
    help: 'How long the agent waits for the response to a probe.',
  }),
  'gossip_lan.suspicion_mult': int('gossip.lan.suspicionMult', {
    default: 4,
    dev: 3,
    help: 'Scales the time until an unresponsive member is declared failed. Higher values detect failures later, with fewer false positives.',
  }),
  'gossip_lan.retransmit_mult': int('gossip.lan.retransmitMult', {
    default: 4,
    help: 'Scales the number of times that each update is retransmitted.',
  }),
  'gossip_wan.gossip_interval': duration('gossip.wan.gossipIntervalMs', {
    default: '500ms',
    dev: '100ms',
    help: 'Like `gossip_lan.gossip_interval`, between datacenters.',
  }),
  'gossip_wan.gossip_nodes': int('gossip.wan.gossipNodes', {
    default: 3,
    help: 'Like `gossip_lan.gossip_nodes`, between datacenters.',
  }),
  'gossip_wan.probe_interval': duration('gossip.wan.probeIntervalMs', {
    default: '5s',
    dev: '100ms',
    help: 'Like `gossip_lan.probe_interval`, between datacenters.',
  }),
  'gossip_wan.probe_timeout': duration('gossip.wan.probeTimeoutMs', {
    default: '3s',
    dev: '100ms',
    help: 'Like `gossip_lan.probe_timeout`, between datacenters.',
  }),
  'gossip_wan.suspicion_mult': int('gossip.wan.suspicionMult', {
    default: 6,
    dev: 3,
    help: 'Like `gossip_lan.suspicion_mult`, between datacenters.',
  }),
  'gossip_wan.retransmit_mult': int('gossip.wan.retransmitMult', {
    default: 4,
    help: 'Like `gossip_lan.retransmit_mult`, between datacenters.',
  }),
  serf_lan: computed('addresses.serfLan', 'string', {
    help: 'The address to listen on for gossip within the datacenter. Default: `bind_addr`.',
  }),
  serf_wan: computed('addresses.serfWan', 'string', { help: 'Like `serf_lan`, for gossip between datacenters.' }),
  serf_lan_allowed_cidrs: list('addresses.serfLanAllowedCidrs', {
    convert: toCidrs,
    help: 'The networks from which members are accepted, in CIDR notation. Default: all.',
  }),
  serf_wan_allowed_cidrs: list('addresses.serfWanAllowedCidrs', {
    convert: toCidrs,
    help: 'Like `serf_lan_allowed_cidrs`, for gossip between datacenters.',
  }),
  disable_coordinates: bool('disableCoordinates', {
    help: 'Disables network coordinates, which estimate the latency between members.',
  }),
};
