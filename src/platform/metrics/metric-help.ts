/**
 * Describes every metric, for the `# HELP` lines of Prometheus and for the manual. The agent loads this file only if
 * Prometheus metrics are enabled.
 */

export interface MetricHelp {
  readonly type: 'counter' | 'gauge' | 'summary';
  /** The unit of the value, or "" if it has none. */
  readonly unit: string;
  readonly labels: readonly string[];
  readonly text: string;
}

const ofType =
  (type: MetricHelp['type']) =>
  (unit: string, text: string, ...labels: readonly string[]): MetricHelp => ({ type, unit, labels, text });
const counter = ofType('counter');
const gauge = ofType('gauge');
const summary = ofType('summary');
const timer = (text: string, ...labels: readonly string[]): MetricHelp => summary('ms', text, ...labels);
const applyTimer = (what: string, ...labels: readonly string[]): MetricHelp =>
  timer(`Time to apply ${what} to the state store.`, ...labels);

/**
 * The metric descriptions, grouped by section of the manual and keyed by metric name without the prefix. `<…>` stands
 * for a variable part of a name.
 */
export const metricHelp: Readonly<Record<string, Readonly<Record<string, MetricHelp>>>> = {
  'Agent health': {
    'agent.problems': gauge('problems', 'Number of current problems of this agent.', 'code', 'severity'),
    'agent.services': gauge('services', 'Number of services that are registered with this agent.'),
    'agent.checks': gauge(
      'checks',
      'Number of health checks of this agent. Those that are critical only because a port is unused have the status unused.',
      'status',
    ),
    'agent.service.instances': gauge(
      'instances',
      'Instances of a service on this host, by the result of their own checks: passing, warning, critical, maintenance or unused.',
      'service',
      'status',
    ),
    'agent.container.failing': gauge(
      '',
      '1 for each service of a failing container on this host. The reason is a word such as crashed or restart-loop.',
      'service',
      'container',
      'reason',
    ),
    'agent.deployed.failing': gauge(
      'containers',
      'Containers of a deployed service on this host that are down, restart in a loop or fail a check.',
      'project',
      'service',
    ),
    'agent.deployed.stopped': gauge(
      'containers',
      'Containers of a deployed service on this host that a user has stopped or paused.',
      'project',
      'service',
    ),
    'agent.memory.used_bytes': gauge('bytes', 'Memory that counts towards the budget. Below 80%, it includes garbage.'),
    'agent.memory.budget_bytes': gauge(
      'bytes',
      'Memory budget. A leader that reaches it refuses writes that add data.',
    ),
    'agent.tls.cert.expiry': gauge('s', "Time until the agent's certificate or its CA expires.", 'setting'),
    'cluster.has_leader': gauge('', '1 if this agent knows a leader of its datacenter, otherwise 0.'),
    'cluster.known_servers': gauge(
      'servers',
      "Number of live servers in this agent's datacenter, according to gossip.",
    ),
    'server.isLeader': gauge('', '1 if this server is the leader, otherwise 0.'),
  },
  'Virtual addresses': {
    'virtual.names': gauge('names', 'Number of names that have a virtual address on this host.'),
    'virtual.instances': gauge(
      'instances',
      'Number of instances that receive the connections to a name. An unused name without instances has no series.',
      'name',
      'address',
    ),
    'virtual.connections': gauge(
      'connections',
      "Number of connection attempts since the kernel's table was created. It is updated once a minute while names are called.",
      'name',
      'address',
    ),
  },
  'Containers and health checks': {
    'registrator.engine_up': gauge('', '1 if every configured Docker daemon is reachable, otherwise 0.'),
    'registrator.backend_up': gauge('', '1 if the agent that receives the registrations is reachable, otherwise 0.'),
    'registrator.containers': gauge('containers', 'Number of containers that the registrator tracks.'),
    'registrator.event': counter('events', 'Container events received from the Docker daemon.', 'action'),
    'registrator.register': counter('services', 'Services registered from containers.'),
    'registrator.deregister': counter('services', 'Container services that were deregistered.'),
    'registrator.error': counter('errors', 'Failed attempts to synchronize the services of a container.'),
    'registrator.latency': timer('Time from a container event to the registration of its service.'),
    'checks.run': timer('Duration of a health check run.', 'type'),
    'docker.exec.orphan': counter('commands', 'Check commands in containers that timed out and could not be killed.'),
  },
  'HTTP and DNS': {
    'http.<method>.<path>': timer('Time to handle an HTTP request, including the wait of a blocking query.'),
    'dns.domain_query': timer('Time to handle a DNS query for a service, node or prepared query.', 'node'),
    'dns.ptr_query': timer('Time to handle a reverse DNS query.', 'node'),
    'dns.stale_queries': counter('queries', 'DNS queries served from data that is more than 5 seconds stale.'),
    'dns.udp_dropped': counter('queries', 'UDP queries dropped because too many queries were pending.'),
    'cache.<rpc>.hit': counter('requests', 'Reads served from the agent cache.'),
    'cache.<rpc>.miss': counter('requests', 'Reads that the agent cache had to fetch from a server.'),
  },
  'Client agents': {
    'service_view.hit': counter('requests', 'Service reads that the service view served without fetching them.'),
    'service_view.miss': counter('requests', 'Stale service reads that the service view fetched from a server.'),
    'service_view.last_known': counter('requests', 'Reads that got a last known result because no server responded.'),
    'service_view.last_known_age': timer('The age of each last known result that was served.'),
    'service_view.watches': gauge('queries', 'Services that the service view keeps current with a blocking query.'),
    'service_view.entries': gauge('entries', 'Results in the service view, one per token and service name.'),
    'service_view.bytes': gauge('bytes', 'The estimated size of the instances in the service view.'),
    'client.rpc': counter('requests', 'RPC requests from this client agent to the servers.'),
    'client.rpc.exceeded': counter('requests', "RPC requests rejected by this agent's rate limit."),
    'client.rpc.failed': counter(
      'requests',
      'Failed RPC requests. The label is empty if no server was known.',
      'server',
    ),
  },
  'Server requests': {
    'rpc.query': counter('queries', 'Read queries handled by this server.'),
    'rpc.queries_blocking': gauge('queries', 'Number of blocking queries that are waiting for a change.'),
    'rpc.consistentRead': timer('Time to confirm leadership for a consistent read.'),
    'rpc.cross-dc': counter('requests', 'Requests forwarded to another datacenter.', 'datacenter'),
    'host_reports.received': counter('reports', 'Host reports that this server has stored as the leader.'),
    'host_reports.bytes': gauge('bytes', 'The encoded size of the host reports in the memory of the leader.'),
    'catalog.register': timer('Time to commit a catalog registration.'),
    'catalog.deregister': timer('Time to commit a catalog deregistration.'),
    'catalog.service.query': counter('queries', 'Catalog queries for a service.', 'service'),
    'catalog.service.query-tags': counter('queries', 'Catalog queries for a service with a tag.', 'service', 'tag'),
    'health.service.query': counter('queries', 'Health queries for a service.', 'service'),
    'health.service.query-tags': counter('queries', 'Health queries for a service with a tag.', 'service', 'tag'),
    'kvs.apply': timer('Time to commit a KV write.'),
    'txn.apply': timer('Time to commit a transaction.'),
    'txn.read': timer('Time to run a read-only transaction.'),
    'session.apply': timer('Time to create or destroy a session.'),
    'session.renew': timer('Time to renew a session.'),
    'session_ttl.active': gauge('sessions', 'Number of sessions with a TTL that the leader tracks.'),
    'session_ttl.invalidate': timer('Time to invalidate an expired session.'),
    'prepared-query.apply': timer('Time to create, update or delete a prepared query.'),
    'prepared-query.execute': timer('Time to execute a prepared query.'),
    'prepared-query.execute_remote': timer('Time to execute a prepared query for another datacenter.'),
    'prepared-query.explain': timer('Time to explain a prepared query.'),
    'config_entry.apply': timer('Time to write a config entry.'),
    'config_entry.delete': timer('Time to delete a config entry.'),
    'consul.intention.apply': timer('Time to create, update or delete an intention.'),
  },
  'Raft and the leader': {
    'autopilot.healthy': gauge('', '1 if all servers are healthy, otherwise 0. Only the leader reports it.'),
    'autopilot.failure_tolerance': gauge(
      'servers',
      'Number of servers that can fail without a loss of quorum. Only the leader reports it.',
    ),
    'raft.apply': counter('writes', 'Writes submitted to the Raft log.'),
    'raft.commitTime': timer('Time for the leader to commit a write.'),
    'raft.barrier': counter('barriers', 'Barriers, which wait until all earlier log entries are applied.'),
    'raft.verify_leader': counter('checks', 'Times this server asked a quorum to confirm its leadership.'),
    'raft.state.follower': counter('transitions', 'Times this server became a follower.'),
    'raft.state.candidate': counter('transitions', 'Times this server became a candidate in an election.'),
    'raft.state.leader': counter('transitions', 'Times this server became the leader.'),
    'leader.barrier': timer('Time for the leader to apply all earlier log entries.'),
    'leader.reconcile': timer('Time to reconcile the catalog with all gossip members.'),
    'leader.reconcileMember': timer('Time to reconcile the catalog with one gossip member.'),
  },
  'State store': {
    'raft.fsm.apply': applyTimer('a log entry of any type'),
    'fsm.register': applyTimer('a catalog registration'),
    'fsm.deregister': applyTimer('a catalog deregistration'),
    'fsm.kvs': applyTimer('a KV write', 'op'),
    'fsm.session': applyTimer('a session change', 'op'),
    'fsm.tombstone': applyTimer('the removal of KV tombstones', 'op'),
    'fsm.txn': applyTimer('a transaction'),
    'fsm.coordinate.batch-update': applyTimer('a batch of network coordinates'),
    'fsm.prepared-query': applyTimer('a prepared query change', 'op'),
    'fsm.autopilot': applyTimer('an autopilot configuration change'),
    'fsm.intention': applyTimer('an intention change', 'op'),
    'fsm.ca': applyTimer('a Connect CA change', 'op'),
    'fsm.ca.leaf': applyTimer('a leaf certificate index update', 'op'),
    'fsm.config_entry': applyTimer('a config entry change', 'op'),
    'fsm.federation_state': applyTimer('a federation state change', 'op'),
    'fsm.acl': applyTimer('a legacy ACL change', 'op'),
    'fsm.acl.token': applyTimer('an ACL token change'),
    'fsm.acl.policy': applyTimer('an ACL policy change'),
    'fsm.acl.role': applyTimer('an ACL role change'),
    'fsm.acl.bindingrule': applyTimer('a binding rule change'),
    'fsm.acl.authmethod': applyTimer('an auth method change'),
  },
  Gossip: {
    'serf.member.join': counter('events', 'Members that joined the cluster.'),
    'serf.member.left': counter('events', 'Members that left the cluster gracefully.'),
    'serf.member.failed': counter('events', 'Members that were marked as failed.'),
    'serf.member.update': counter('events', 'Members that changed their tags.'),
    'serf.member.reap': counter('events', 'Failed or departed members that were removed from the member list.'),
    'serf.member.flap': counter('events', 'Members that rejoined shortly after they were marked as failed.'),
    'serf.events': counter('events', 'User events received.'),
    'serf.events.<name>': counter('events', 'User events received with this name.'),
    'serf.queries': counter('queries', 'Gossip queries received, such as keyring operations.'),
    'serf.msgs.received': summary('bytes', 'Size of a received Serf message.'),
    'serf.msgs.sent': summary('bytes', 'Size of a sent Serf message.'),
    'serf.queue.Intent': summary('messages', 'Length of the broadcast queue for join and leave messages.'),
    'serf.queue.Event': summary('messages', 'Length of the broadcast queue for user events.'),
    'serf.queue.Query': summary('messages', 'Length of the broadcast queue for queries.'),
    'serf.coordinate.adjustment-ms': timer("Distance that this node's network coordinate moved in an update."),
    'serf.coordinate.rejected': counter('updates', 'Network coordinate updates rejected as invalid.'),
    'memberlist.health.score': gauge('', 'Local health score. 0 is healthy; it rises when this agent misses probes.'),
    'memberlist.probeNode': timer('Round-trip time of a successful probe of another member.'),
    'memberlist.pushPullNodes': summary('members', 'Number of members received in a full state synchronization.'),
    'memberlist.degraded.probe': counter('probes', 'Probes sent while the local health score was above 0.'),
    'memberlist.degraded.timeout': counter(
      'members',
      'Suspected members declared dead with fewer confirmations than expected.',
    ),
    'memberlist.msg.alive': counter('messages', 'Accepted messages that report a member as alive.'),
    'memberlist.msg.suspect': counter('messages', 'Accepted messages that report a member as suspect.'),
    'memberlist.msg.dead': counter('messages', 'Accepted messages that report a member as dead.'),
    'memberlist.msg.malformed': counter('messages', 'Membership messages dropped as malformed.'),
    'memberlist.handoff.dropped': counter('messages', 'Received messages dropped because the queue was full.'),
    'memberlist.records.dropped': counter('members', 'New members ignored because the member list was full.'),
    'memberlist.udp.received': counter('bytes', 'Gossip traffic received over UDP.'),
    'memberlist.udp.sent': counter('bytes', 'Gossip traffic sent over UDP.'),
    'memberlist.udp.dropped': counter('packets', 'Received gossip packets that were dropped.'),
  },
  Runtime: {
    'runtime.alloc_bytes': gauge('bytes', 'JavaScript heap in use.'),
    'runtime.heap_limit_bytes': gauge('bytes', 'Limit of the JavaScript heap.'),
    'runtime.sys_bytes': gauge('bytes', 'Resident memory of the process.'),
    'runtime.num_goroutines': gauge('handles', 'Number of active Node.js handles and requests, such as sockets.'),
    'runtime.total_gc_runs': gauge('collections', 'Number of garbage collections since the agent started.'),
    'runtime.total_gc_pause_ns': gauge('ns', 'Total garbage collection time since the agent started.'),
    'runtime.gc_pause_ns': summary('ns', 'Duration of a garbage collection.'),
    'runtime.event_loop_late_p99_ms': gauge('ms', '99th percentile of the event loop delay in the last 10 seconds.'),
    'runtime.event_loop_late_max_ms': gauge('ms', 'Maximum event loop delay in the last 10 seconds.'),
    'telemetry.series_dropped': counter(
      'observations',
      'Observations dropped at the series limit. Only the JSON format reports it.',
    ),
  },
};

const byName = new Map(Object.values(metricHelp).flatMap((section) => Object.entries(section)));
/** The names with variable parts, split into the text before the first such part and after the last. */
const templates = [...byName]
  .filter(([name]) => name.includes('<'))
  .map(([name, help]) => ({ start: name.split('<')[0]!, end: name.split('>').at(-1)!, help }));

/** Returns the `# HELP` text for a dotted name without the prefix. */
export function prometheusHelp(name: string): string | undefined {
  const help =
    byName.get(name) ?? templates.find(({ start, end }) => name.startsWith(start) && name.endsWith(end))?.help;
  if (help === undefined) return undefined;
  return help.unit === '' ? help.text : `${help.text} Unit: ${help.unit}.`;
}
