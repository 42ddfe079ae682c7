/** The keys inside the blocks that define a service, a check or a watch, and their descriptions for the manual. */
import type { Raw, Schema } from '../schema/types-and-merging.ts';

const meshGateway = { block: { mode: 'string' } } as const;

export const checkKeys = {
  id: 'string',
  name: 'string',
  notes: 'string',
  service_id: 'string',
  token: 'string',
  status: 'string',
  interval: 'string',
  timeout: 'string',
  ttl: 'string',
  args: 'strings',
  docker_container_id: 'string',
  shell: 'string',
  http: 'string',
  method: 'string',
  header: 'multimap',
  body: 'string',
  tls_skip_verify: 'bool',
  tls_server_name: 'string',
  disable_redirects: 'bool',
  tcp: 'string',
  tcp_use_tls: 'bool',
  udp: 'string',
  h2ping: 'string',
  h2ping_use_tls: 'bool',
  os_service: 'string',
  grpc: 'string',
  grpc_use_tls: 'bool',
  alias_node: 'string',
  alias_service: 'string',
  output_max_size: 'int',
  success_before_passing: 'int',
  failures_before_critical: 'int',
  failures_before_warning: 'int',
  deregister_critical_service_after: 'string',
} as const satisfies Schema;

/**
 * Maps the alternative spellings of check keys, in lower case, to their snake_case names. For example, `ServiceID` is
 * accepted for `service_id`. Only check definitions accept alternative spellings.
 */
export const checkAliases: Readonly<Record<string, string>> = {
  serviceid: 'service_id',
  scriptargs: 'args',
  dockercontainerid: 'docker_container_id',
  tlsskipverify: 'tls_skip_verify',
  deregistercriticalserviceafter: 'deregister_critical_service_after',
};

const proxyKeys = {
  destination_service_name: 'string',
  destination_service_id: 'string',
  local_service_address: 'string',
  local_service_port: 'int',
  config: 'freeform',
  mesh_gateway: meshGateway,
  upstreams: {
    blocks: {
      destination_type: 'string',
      destination_namespace: 'string',
      destination_name: 'string',
      datacenter: 'string',
      local_bind_address: 'string',
      local_bind_port: 'int',
      config: 'freeform',
      mesh_gateway: meshGateway,
    },
  },
  expose: {
    block: {
      checks: 'bool',
      paths: { blocks: { path: 'string', listener_port: 'int', local_path_port: 'int', protocol: 'string' } },
    },
  },
} as const satisfies Schema;

const plainServiceKeys = {
  id: 'string',
  name: 'string',
  kind: 'string',
  tags: 'strings',
  address: 'string',
  port: 'int',
  ports: { blocks: { name: 'string', port: 'int', default: 'bool' } },
  socket_path: 'string',
  locality: { block: { region: 'string', zone: 'string' } },
  meta: 'map',
  tagged_addresses: { mapOf: { address: 'string', port: 'int' } },
  enable_tag_override: 'bool',
  weights: { block: { passing: 'int', warning: 'int' } },
  token: 'string',
  check: { blocks: checkKeys, alone: true },
  checks: { blocks: checkKeys },
  proxy: { block: proxyKeys },
} as const satisfies Schema;

export const serviceKeys = {
  ...plainServiceKeys,
  connect: { block: { native: 'bool', sidecar_service: { block: plainServiceKeys } } },
} as const satisfies Schema;

export const watchKeys = {
  type: 'string',
  datacenter: 'string',
  token: 'string',
  key: 'string',
  prefix: 'string',
  service: 'string',
  tag: 'any',
  passingonly: 'bool',
  state: 'string',
  name: 'string',
  stale: 'bool',
  handler_type: 'string',
  handler: 'string',
  args: 'strings',
  http_handler_config: {
    block: { path: 'string', method: 'string', timeout: 'string', header: 'multimap', tls_skip_verify: 'bool' },
  },
} as const satisfies Schema;

export type RawService = Raw<typeof serviceKeys>;
export type RawCheck = Raw<typeof checkKeys>;
export type RawWatch = Raw<typeof watchKeys>;
export type RawProxy = Raw<typeof proxyKeys>;
export type RawSidecar = Raw<typeof plainServiceKeys>;

export const serviceKeyHelp: Readonly<Record<string, string>> = {
  name: 'The service name. Required.',
  id: 'The ID of this instance, unique on this agent. Default: the name.',
  kind: 'Empty for an ordinary service, or the kind of proxy or gateway, such as `connect-proxy` or `mesh-gateway`.',
  tags: 'Tags that clients can use to filter instances.',
  address: "The address of the service. Default: the node's address.",
  port: 'The port of the service.',
  'ports.name': 'The name of one port of a multi-port service. `ports` is a list that replaces `port`.',
  'ports.port': 'The number of that port.',
  'ports.default':
    'Whether clients get this port unless they ask for one by name. Exactly one port must be the default.',
  socket_path: 'The path of a Unix socket, instead of an address and port.',
  'locality.region': 'The region in which the service runs.',
  'locality.zone': 'The zone in which the service runs.',
  meta: 'Key-value metadata for the service.',
  'tagged_addresses.NAME.address': 'An additional address with a name, such as `lan` or `wan`.',
  'tagged_addresses.NAME.port': 'The port for that named address.',
  enable_tag_override: 'Lets API clients change the tags in the catalog without the agent reverting them.',
  'weights.passing': 'The weight in DNS responses while all checks pass. Default: 1.',
  'weights.warning': 'The weight in DNS responses while a check has a warning. Default: 1.',
  token: 'The ACL token for registering the service.',
  check: 'A health check for the service. See [Keys of a check](#keys-of-a-check).',
  checks: 'A list of health checks for the service.',
  'connect.native': 'Declares that the service implements service mesh TLS itself, without a proxy.',
  'connect.sidecar_service': 'Registers a sidecar proxy for the service. The block accepts the keys of a service.',
  'proxy.destination_service_name': 'For a proxy, the name of the service that it represents.',
  'proxy.destination_service_id': 'The ID of the service instance that the proxy represents.',
  'proxy.local_service_address': 'The address at which the proxy reaches its service.',
  'proxy.local_service_port': 'The port at which the proxy reaches its service.',
  'proxy.config': 'Settings that are passed to the proxy.',
  'proxy.mesh_gateway.mode': 'Which mesh gateway carries traffic to other datacenters: `none`, `local` or `remote`.',
  'proxy.upstreams.destination_name': 'The name of an upstream, which is a service that this service calls.',
  'proxy.upstreams.destination_type': 'The type of the upstream: `service` or `prepared_query`.',
  'proxy.upstreams.destination_namespace': 'The namespace of the upstream. Namespaces are a Consul Enterprise feature.',
  'proxy.upstreams.datacenter': 'The datacenter of the upstream.',
  'proxy.upstreams.local_bind_address': 'The address on which the proxy listens for connections to the upstream.',
  'proxy.upstreams.local_bind_port': 'The port on which the proxy listens for connections to the upstream.',
  'proxy.upstreams.config': 'Settings for this upstream that are passed to the proxy.',
  'proxy.upstreams.mesh_gateway.mode': 'The mesh gateway mode for this upstream: `none`, `local` or `remote`.',
  'proxy.expose.checks': 'Lets health checks reach the service without service mesh TLS.',
  'proxy.expose.paths.path': 'An HTTP path that is reachable without service mesh TLS.',
  'proxy.expose.paths.listener_port': 'The port on which the proxy exposes the path.',
  'proxy.expose.paths.local_path_port': 'The port on which the service serves the path.',
  'proxy.expose.paths.protocol': 'The protocol of the exposed path: `http` or `http2`.',
};

export const checkKeyHelp: Readonly<Record<string, string>> = {
  id: 'The ID of the check, unique on this agent.',
  name: 'The name of the check. Required for node checks.',
  notes: 'A human-readable description.',
  service_id: 'The ID of the service that the check belongs to.',
  token: 'The ACL token for registering the check.',
  status: 'The status before the first run. Default: critical.',
  interval: 'The time between runs. Required for all check types except `ttl` and `alias_service`.',
  timeout: 'The timeout of one run.',
  http: 'The URL to request. A 2xx response is passing, and 429 is a warning.',
  method: 'The method of the HTTP request.',
  header: 'The headers of the HTTP request. Each header has a list of values.',
  body: 'The body of the HTTP request.',
  disable_redirects: 'Prevents the HTTP check from following redirects.',
  tcp: 'A `host:port` that must accept TCP connections.',
  tcp_use_tls: 'Makes the TCP check also perform a TLS handshake.',
  udp: 'A `host:port` to send a UDP datagram to. The check passes unless the port is reported as closed.',
  h2ping: 'A `host:port` that must respond to an HTTP/2 ping.',
  h2ping_use_tls: 'Uses TLS for the HTTP/2 ping. Default: true.',
  grpc: 'A `host:port` or `host:port/service` to query with the gRPC health checking protocol.',
  grpc_use_tls: 'Uses TLS for the gRPC check.',
  tls_skip_verify: 'Disables certificate verification.',
  tls_server_name: 'The server name to expect in the certificate.',
  args: 'The command to run and its arguments. Exit code 0 is passing, 1 is a warning, and any other code is critical.',
  docker_container_id: 'The container in which `args` is run.',
  shell: 'The shell for the command in the container.',
  os_service: 'A systemd unit that must be active.',
  ttl: 'The check becomes critical if the application does not report its status within this time.',
  alias_service: 'The check mirrors the health of this service.',
  alias_node: 'The check mirrors the health of this node, or of a service on it.',
  output_max_size: 'The maximum size of the stored output, in bytes.',
  success_before_passing: 'The number of consecutive successes before the status becomes passing.',
  failures_before_warning: 'The number of consecutive failures before the status becomes warning.',
  failures_before_critical: 'The number of consecutive failures before the status becomes critical.',
  deregister_critical_service_after: 'Deregisters the service when the check has been critical for this long.',
};

export const watchKeyHelp: Readonly<Record<string, string>> = {
  type: 'The data to watch: `key`, `keyprefix`, `services`, `nodes`, `service`, `checks` or `event`.',
  args: 'The command to run and its arguments. The command receives the new data as JSON.',
  handler: 'Like `args`, but a single string that is run by a shell.',
  handler_type: 'The type of handler: `script` or `http`.',
  'http_handler_config.path': 'The URL to send the data to.',
  'http_handler_config.method': 'The method of the HTTP request. Default: POST.',
  'http_handler_config.timeout': 'The timeout of the HTTP request. Default: 10s.',
  'http_handler_config.header': 'The headers of the HTTP request. Each header has a list of values.',
  'http_handler_config.tls_skip_verify': 'Disables certificate verification.',
  key: 'The entry of the key-value store to watch, for type `key`.',
  prefix: 'The key prefix to watch, for type `keyprefix`.',
  service: 'The service to watch, for types `service` and `checks`.',
  tag: 'A tag or a list of tags to filter by.',
  passingonly: 'Includes only healthy instances.',
  state: 'The check status to watch, for type `checks`: `passing`, `warning`, `critical` or `any`.',
  name: 'The event name to watch, for type `event`.',
  datacenter: "The datacenter to watch. Default: the agent's datacenter.",
  token: 'The ACL token for reading the data.',
  stale: 'Lets any server respond instead of only the leader, so results can be stale.',
};
