/** The kinds of problems that an agent reports. Each has an alert rule, and a row in docs/operations/troubleshooting.md. */

interface ProblemKind {
  readonly title: string;
  /** `critical` means that requests fail or return outdated data now; `warning` means that they may soon. */
  readonly severity: 'critical' | 'warning';
  /**
   * Which calls by name can fail, and therefore when `doctor NAME` shows the problem.
   *
   * - `all`: any call from the agent's host.
   * - `subject`: the calls from that host to the name or the target that is the problem's subject.
   * - `instances`: the calls to that host's services, whose registrations may be missing or outdated.
   * - `both`: any call from that host, and the calls to its services.
   */
  readonly affectsCalls: 'all' | 'subject' | 'instances' | 'both' | 'none';
  /** Whether the agent lacks a leader, or may lack one. Such a problem is shown without a token, which cannot be checked. */
  readonly leader?: 'lacks' | 'may-lack';
  /** Whether the errors of the latest attempt to join the cluster may explain the problem. */
  readonly showsJoinErrors?: true;
  /** Whether everything works despite the problem, so that `doctor` shows it as a warning and does not fail. */
  readonly isAdvisory?: true;
  /**
   * Whether the API lists the problem in `advisories`, and the host report omits it. Every new advisory problem needs
   * this, because `doctor` fails for a code in `problems` that its version does not know.
   */
  readonly isListedSeparately?: true;
}

/** A problem has no subject unless its comment names one. */
const kinds = {
  /** The host lacks the address that the agent uses, or that it waits for at its start. */
  address_missing: {
    title: "The host's address is missing",
    severity: 'critical',
    affectsCalls: 'all',
    leader: 'lacks',
  },
  /** The probes of other hosts do not reach an agent on a bridge. */
  address_unreachable: { title: 'Other hosts cannot reach the agent', severity: 'critical', affectsCalls: 'instances' },
  /** The subject is the certificate. */
  certificate_expired: {
    title: 'TLS certificate has expired',
    severity: 'critical',
    affectsCalls: 'all',
    leader: 'may-lack',
  },
  /** The subject is the certificate. */
  certificate_not_yet_valid: {
    title: 'TLS certificate is not yet valid',
    severity: 'critical',
    affectsCalls: 'all',
    leader: 'may-lack',
  },
  /** The servers have not signed a client agent's certificate. */
  certificate_missing: {
    title: 'No TLS certificate from the servers',
    severity: 'critical',
    affectsCalls: 'all',
    leader: 'lacks',
  },
  /** The disk is full, hung, failing or missing. The subject is the directory. */
  disk_failure: { title: 'Cannot write to the data directory', severity: 'critical', affectsCalls: 'instances' },
  /** A server's files have lost entries. The subject is their range, once the cluster has continued without them. */
  raft_entries_lost: {
    title: 'Raft entries were lost',
    severity: 'critical',
    affectsCalls: 'none',
    leader: 'may-lack',
  },
  /** A server has reached its memory budget. */
  memory_full: { title: 'Memory is full', severity: 'critical', affectsCalls: 'instances' },
  /** Servers of two clusters are in one gossip pool. The subject, if any, is a server of the other cluster. */
  clusters_joined: { title: 'Two clusters are joined', severity: 'critical', affectsCalls: 'all' },
  /** Two agents have the same node ID. */
  duplicate_node_id: {
    title: 'Duplicate node ID',
    severity: 'critical',
    affectsCalls: 'instances',
    leader: 'may-lack',
  },
  /** Another live agent has this agent's name. */
  duplicate_node_name: { title: 'Duplicate node name', severity: 'critical', affectsCalls: 'instances' },
  /** A client agent knows no live server. */
  no_known_server: {
    title: 'No known servers',
    severity: 'critical',
    affectsCalls: 'all',
    leader: 'lacks',
    showsJoinErrors: true,
  },
  /** A client agent knows servers, but its requests reach none of them. */
  servers_unreachable: { title: 'Servers are unreachable', severity: 'critical', affectsCalls: 'all', leader: 'lacks' },
  no_leader: {
    title: 'No cluster leader',
    severity: 'critical',
    affectsCalls: 'all',
    leader: 'lacks',
    showsJoinErrors: true,
  },
  /** The subject is the daemon's address. */
  docker_unreachable: { title: 'Docker daemon is unreachable', severity: 'critical', affectsCalls: 'instances' },
  /** The token is one of the agent's own. The subject is the setting. */
  token_expired: { title: 'ACL token has expired', severity: 'critical', affectsCalls: 'all' },
  /** ACLs reject a registration. The subject is the node, service or check. */
  registration_blocked: { title: 'Registration is blocked', severity: 'critical', affectsCalls: 'instances' },
  /** The subject is the kind of data. */
  replication_stalled: {
    title: 'Replication from the primary datacenter has stalled',
    severity: 'critical',
    affectsCalls: 'none',
  },
  /** The agent cannot write the nftables rules of the virtual addresses. */
  virtual_addresses_unavailable: { title: 'Virtual addresses do not work', severity: 'critical', affectsCalls: 'both' },
  /** The kernel forwards no packets of the containers. */
  ip_forwarding_disabled: { title: 'IP forwarding is off', severity: 'critical', affectsCalls: 'both' },
  /** The DNS server for containers cannot listen, or has no resolver that responds. */
  container_dns_failure: { title: 'DNS for containers does not work', severity: 'critical', affectsCalls: 'all' },
  /** Programs on this host call a name that has no usable instance. The subject is the name. */
  name_without_instance: {
    title: 'A name that is called has no instance',
    severity: 'critical',
    affectsCalls: 'subject',
  },
  /** A healthy instance accepts no connection from this host. The subject is its address and port. */
  instance_unreachable: { title: 'A healthy instance is unreachable', severity: 'warning', affectsCalls: 'subject' },
  /** The agent is close to its memory budget. */
  memory_low: { title: 'Memory is low', severity: 'warning', affectsCalls: 'none' },
  /** Some names, instances or containers cannot use virtual addresses. The subject names the cause. */
  virtual_addresses_limited: {
    title: 'Virtual addresses work only in part',
    severity: 'warning',
    affectsCalls: 'both',
  },
  /** A client agent serves the results that it last received, because no server responds. */
  last_known_results: { title: 'Lookups return last known results', severity: 'warning', affectsCalls: 'all' },
  /** A server cannot reach another server. The subject is the other server's name or address. */
  peer_unreachable: { title: 'Server is unreachable', severity: 'warning', affectsCalls: 'none' },
  /** On the leader, the subject is the name of the server that does not keep up. */
  server_behind: { title: 'Server is behind the leader', severity: 'warning', affectsCalls: 'none' },
  /** The cluster has fewer voters than `bootstrap_expect`. */
  voters_missing: { title: 'Too few voters', severity: 'warning', affectsCalls: 'none' },
  reload_failed: { title: 'Configuration reload failed', severity: 'warning', affectsCalls: 'none' },
  /** A template in a listen address returned nothing at start-up. The subject is the setting. */
  listen_address_missing: { title: 'Listen address is missing', severity: 'warning', affectsCalls: 'none' },
  /** The agent has not read a file that a flag names, because of its extension. The subject is the file. */
  config_file_skipped: {
    title: 'Configuration file is skipped',
    severity: 'warning',
    affectsCalls: 'none',
    isAdvisory: true,
    isListedSeparately: true,
  },
  /** The agent's container has a mounted data directory that does not get its state. The subject is the directory. */
  data_directory_unused: {
    title: 'Mounted data directory is not used',
    severity: 'warning',
    affectsCalls: 'none',
    isAdvisory: true,
  },
  /** A running server has rewritten its log, whose files were damaged. The subject is the data directory. */
  raft_log_damaged: {
    title: 'Raft log was damaged and repaired',
    severity: 'warning',
    affectsCalls: 'none',
    isAdvisory: true,
  },
  /** A server has renamed log files that it cannot use. The subject is the data directory. */
  raft_files_renamed: {
    title: 'Unused Raft log files were renamed',
    severity: 'warning',
    affectsCalls: 'none',
    isAdvisory: true,
  },
  /** The services have a detected public address, although other hosts have private ones. */
  public_address: {
    title: 'Services use a public address',
    severity: 'warning',
    affectsCalls: 'none',
    isAdvisory: true,
  },
  /** The subject is the certificate. */
  certificate_expiring: { title: 'TLS certificate expires soon', severity: 'warning', affectsCalls: 'none' },
  /** The token is one of the agent's own. The subject is the setting. */
  token_expiring: { title: 'ACL token expires soon', severity: 'warning', affectsCalls: 'none' },
} satisfies Record<string, ProblemKind>;

/** The codes appear in the log, the HTTP API and a metric label, so they must not change. */
export type ProblemCode = keyof typeof kinds;

/** Problems are listed in the order of this table, which puts a problem before the problems that it can cause. */
export const problemKinds: Readonly<Record<ProblemCode, ProblemKind>> = kinds;

/** Looks up a code from another process. Returns undefined if only a later version knows it. */
export function problemKindOf(code: string): ProblemKind | undefined {
  return Object.hasOwn(kinds, code) ? problemKinds[code as ProblemCode] : undefined;
}
