/** A current problem of an agent, as `/v1/agent/problems` reports it. */
export interface AgentProblem {
  /** Identifies the kind of problem, such as `no_leader`. */
  readonly code: string;
  /** `critical` means that requests fail or return outdated data now; `warning` means that they may soon. */
  readonly severity: 'critical' | 'warning';
  readonly title: string;
  /** What the problem concerns, such as a server or a file. It is "" for a problem of the whole agent. */
  readonly subject: string;
  readonly cause: string;
  readonly remedy: string;
  /** The time at which the problem began, in RFC 3339 format. */
  readonly since: string;
}
