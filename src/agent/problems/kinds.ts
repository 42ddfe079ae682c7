/** The title and severity of each kind of problem. */
import type { ProblemCode } from '../../interfaces/index.ts';
import type { AgentProblem } from '../../model/index.ts';

/** Problems are listed in the order of this table, which puts a problem before the problems that it can cause. */
export const problemKinds: Readonly<Record<ProblemCode, Pick<AgentProblem, 'title' | 'severity'>>> = {
  certificate_expired: { title: 'TLS certificate has expired', severity: 'critical' },
  certificate_not_yet_valid: { title: 'TLS certificate is not yet valid', severity: 'critical' },
  certificate_missing: { title: 'No TLS certificate from the servers', severity: 'critical' },
  disk_failure: { title: 'Cannot write to the data directory', severity: 'critical' },
  memory_full: { title: 'Memory is full', severity: 'critical' },
  clusters_joined: { title: 'Two clusters are joined', severity: 'critical' },
  duplicate_node_id: { title: 'Duplicate node ID', severity: 'critical' },
  duplicate_node_name: { title: 'Duplicate node name', severity: 'critical' },
  no_known_server: { title: 'No known servers', severity: 'critical' },
  servers_unreachable: { title: 'Servers are unreachable', severity: 'critical' },
  no_leader: { title: 'No cluster leader', severity: 'critical' },
  docker_unreachable: { title: 'Docker daemon is unreachable', severity: 'critical' },
  token_expired: { title: 'ACL token has expired', severity: 'critical' },
  registration_blocked: { title: 'Registration is blocked', severity: 'critical' },
  replication_stalled: { title: 'Replication from the primary datacenter has stalled', severity: 'critical' },
  virtual_addresses_unavailable: { title: 'Virtual addresses do not work', severity: 'critical' },
  container_dns_failure: { title: 'DNS for containers does not work', severity: 'critical' },
  name_without_instance: { title: 'A name that is called has no instance', severity: 'critical' },
  instance_unreachable: { title: 'A healthy instance is unreachable', severity: 'warning' },
  memory_low: { title: 'Memory is low', severity: 'warning' },
  virtual_addresses_limited: { title: 'Virtual addresses work only in part', severity: 'warning' },
  last_known_results: { title: 'Lookups return last known results', severity: 'warning' },
  peer_unreachable: { title: 'Server is unreachable', severity: 'warning' },
  server_behind: { title: 'Server is behind the leader', severity: 'warning' },
  voters_missing: { title: 'Too few voters', severity: 'warning' },
  reload_failed: { title: 'Configuration reload failed', severity: 'warning' },
  listen_address_missing: { title: 'Listen address is missing', severity: 'warning' },
  certificate_expiring: { title: 'TLS certificate expires soon', severity: 'warning' },
  token_expiring: { title: 'ACL token expires soon', severity: 'warning' },
};

/** The problems that can keep an agent from reaching a leader, and therefore from checking tokens. */
export const connectivityCodes: readonly ProblemCode[] = [
  'certificate_expired',
  'certificate_not_yet_valid',
  'certificate_missing',
  'duplicate_node_id',
  'no_known_server',
  'servers_unreachable',
  'no_leader',
];
