/** The kinds of findings. Scripts read the codes in the output of `doctor`, so they must not change. */
import type { ProblemCode } from '../../interfaces/index.ts';

/** Each code has a row in docs/operations/troubleshooting.md. */
export const findingCodes = [
  'agent_stopped',
  'agent_unresponsive',
  'check_failing',
  'cluster_unreadable',
  'connection_refused',
  'container_crashed',
  'container_crashes_repeatedly',
  'container_killed',
  'container_misconfigured',
  'container_not_registered',
  'container_out_of_memory',
  'container_start_failed',
  'container_stopped',
  'healthcheck_needs_peers',
  'host_down',
  'host_revoked',
  'host_unknown',
  'instance_drained',
  'instance_excluded',
  'instance_in_maintenance',
  'instance_unreachable',
  'lookup_failed',
  'name_shared',
  'node_down',
  'node_left',
  'registered_under_other_name',
  'restart_loop',
  'service_not_in_catalog',
  'unknown_name',
  'unknown_port',
  'unknown_tag',
] as const;

/** A finding that repeats an agent's problem has the problem's code. */
export type FindingCode = (typeof findingCodes)[number] | ProblemCode;
