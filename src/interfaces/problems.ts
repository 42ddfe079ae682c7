/** The kinds of problems. The codes appear in the log, the HTTP API and a metric label, so they must not change. */
export type ProblemCode =
  /** The datacenter has no leader. This problem has no subject. */
  | 'no_leader'
  /** A server cannot reach another server. The subject is the other server's name or address. */
  | 'peer_unreachable'
  /** A server does not keep up with the leader. On the leader, the subject is that server's name. */
  | 'server_behind'
  /** The cluster has fewer voters than `bootstrap_expect`. This problem has no subject. */
  | 'voters_missing'
  /** The disk is full, hung, failing or missing. The subject is the directory. */
  | 'disk_failure'
  /** A server has reached its memory budget. This problem has no subject. */
  | 'memory_full'
  /** The agent is close to its memory budget. This problem has no subject. */
  | 'memory_low'
  /** Servers of two clusters are in one gossip pool. The subject, if any, is a server of the other cluster. */
  | 'clusters_joined'
  /** The agent cannot reach the Docker daemon. The subject is the daemon's address. */
  | 'docker_unreachable'
  /** Replication from the primary datacenter has stopped. The subject is the kind of data. */
  | 'replication_stalled'
  /** A client agent knows no live server. This problem has no subject. */
  | 'no_known_server'
  /** A client agent knows servers, but its requests reach none of them. This problem has no subject. */
  | 'servers_unreachable'
  /**
   * A client agent serves the results that it last received, because no server responds. This problem has no subject.
   */
  | 'last_known_results'
  /**
   * The certificate is expired, not yet valid or about to expire. The subject of these three codes is the certificate.
   */
  | 'certificate_expired'
  | 'certificate_not_yet_valid'
  | 'certificate_expiring'
  /** The servers have not signed a client agent's certificate. This problem has no subject. */
  | 'certificate_missing'
  /** One of the agent's own ACL tokens has expired or is about to. The subject of both codes is the setting. */
  | 'token_expired'
  | 'token_expiring'
  /** ACLs reject a registration. The subject is the node, service or check. */
  | 'registration_blocked'
  /** The agent cannot write the nftables rules of the virtual addresses. This problem has no subject. */
  | 'virtual_addresses_unavailable'
  /** Some names, instances or containers cannot use virtual addresses. The subject names the cause. */
  | 'virtual_addresses_limited'
  /** Programs on this host call a name that has no usable instance. The subject is the name. */
  | 'name_without_instance'
  /** A healthy instance accepts no connection from this host. The subject is its address and port. */
  | 'instance_unreachable'
  /** The DNS server for containers cannot listen, or has no resolver that responds. This problem has no subject. */
  | 'container_dns_failure'
  /** The latest reload of the configuration failed. This problem has no subject. */
  | 'reload_failed'
  /** A template in a listen address returned nothing at start-up. The subject is the setting. */
  | 'listen_address_missing'
  /** Two agents have the same node ID. This problem has no subject. */
  | 'duplicate_node_id'
  /** Another live agent has this agent's name. This problem has no subject. */
  | 'duplicate_node_name';

export interface ProblemReport {
  readonly code: ProblemCode;
  /**
   * The affected object, such as a server or a directory. It distinguishes problems with the same code. The default is
   * the empty string.
   */
  readonly subject?: string;
  /** Replaces the default title of the code. */
  readonly title?: string;
  /** Why the problem exists, in full sentences. Operators see it, so it must not contain a secret. */
  readonly cause: string;
  /** What the operator should do, in full sentences. */
  readonly remedy: string;
  /**
   * Hides the problem until it has lasted this long. Use it for conditions that are normal as long as they are brief.
   */
  readonly graceMs?: number;
}

/**
 * Receives the problems that an operator must know about. The implementation logs when each problem starts and ends, so
 * callers need not log it. Both methods are idempotent and cheap.
 */
export interface ProblemReporter {
  /** Starts a problem, or updates the cause and remedy of the current problem with the same code and subject. */
  raise(report: ProblemReport): void;
  /** Ends the problem with this code and subject, if there is one. */
  clear(code: ProblemCode, subject?: string): void;
}

/** The problems of a component that determines all of them at once. */
export class ReportedProblems {
  readonly #reporter: ProblemReporter;
  #current: readonly ProblemReport[] = [];

  constructor(reporter: ProblemReporter) {
    this.#reporter = reporter;
  }

  /** Raises these problems, and ends those of the previous call that are not among them. */
  replace(next: readonly ProblemReport[]): void {
    for (const { code, subject } of this.#current) {
      if (!next.some((each) => each.code === code && each.subject === subject)) this.#reporter.clear(code, subject);
    }
    for (const problem of next) this.#reporter.raise(problem);
    this.#current = next;
  }
}
