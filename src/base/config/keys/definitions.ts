/** The keys inside the blocks that define a service, a check or a watch, and their descriptions for the manual. */
import { checkFields } from '../../model/index.ts';
import type { Raw, Schema } from '../schema/types-and-merging.ts';

const meshGateway = { block: { mode: 'string' } } as const;

export const checkKeys: Schema = Object.fromEntries(
  checkFields.flatMap(([, { key, type }]) => (key === undefined ? [] : [[key, type === 'duration' ? 'string' : type]])),
);

/**
 * Maps the alternative spellings of check keys, in lower case, to their snake_case names. For example, `ServiceID` is
 * accepted for `service_id`. Only check definitions accept alternative spellings.
 */
export const checkAliases: Readonly<Record<string, string>> = Object.fromEntries(
  checkFields.flatMap(([, { key, keyAlias }]) => (key && keyAlias ? [[keyAlias, key]] : [])),
);

const proxyKeys = {
  destination_service_name: 'string',
  destination_service_id: 'string',
  local_service_address: 'string',
  local_service_port: 'int',
  local_service_socket_path: 'string',
  mode: 'string',
  transparent_proxy: 'any',
  config: 'freeform',
  mesh_gateway: meshGateway,
  upstreams: {
    blocks: {
      destination_type: 'string',
      destination_namespace: 'string',
      destination_name: 'string',
      destination_partition: 'string',
      destination_peer: 'string',
      destination_port: 'string',
      datacenter: 'string',
      local_bind_address: 'string',
      local_bind_port: 'int',
      local_bind_socket_path: 'string',
      local_bind_socket_mode: 'string',
      config: 'freeform',
      mesh_gateway: meshGateway,
    },
  },
  expose: {
    block: {
      checks: 'bool',
      port: 'int',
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
  ai: 'any',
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
  filter: 'string',
  service_id: 'string',
  stale: 'bool',
  handler_type: 'string',
  handler: 'string',
  args: 'strings',
  http_handler_config: {
    block: { path: 'string', method: 'string', timeout: 'string', header: 'multimap', tls_skip_verify: 'bool' },
  },
} as const satisfies Schema;

export type RawService = Raw<typeof serviceKeys>;
export type RawCheck = Readonly<Record<string, unknown>>;
export type RawWatch = Raw<typeof watchKeys>;
export type RawProxy = Raw<typeof proxyKeys>;
export type RawSidecar = Raw<typeof plainServiceKeys>;

/** The descriptions for the manual. An entry lists one or more keys, separated by commas. */
export const serviceKeyHelp: Readonly<Record<string, string>> = {
  name: 'The service name. Required.',
  id: 'The ID, unique on this agent. Default: the name.',
  kind: 'The kind of a proxy or gateway, such as `connect-proxy` or `mesh-gateway`.',
  'tags, meta': 'Tags and metadata, by which clients can filter instances.',
  'address, port': "Where the service listens. The address defaults to the node's.",
  'ports.name, ports.port, ports.default':
    'A list of named ports instead of `port`. Exactly one must be the default, which clients get unless they name another.',
  socket_path: 'A Unix socket instead of an address and port.',
  'locality.region, locality.zone': 'Where the service runs.',
  'tagged_addresses.NAME.address, tagged_addresses.NAME.port':
    'An additional address with a name, such as `lan` or `wan`.',
  enable_tag_override: 'Lets API clients change the tags in the catalog.',
  'weights.passing, weights.warning': 'The weight in DNS responses for each status. Default: 1.',
  token: 'The ACL token for registering the service.',
  'check, checks': 'The [checks](#keys-of-a-check) of the service.',
  'connect.native': 'Declares that the service implements service mesh TLS itself.',
  'connect.sidecar_service': 'Registers a sidecar proxy, with the keys of a service.',
  'proxy.destination_service_name, proxy.destination_service_id':
    'The service and the instance that a proxy represents.',
  'proxy.local_service_address, proxy.local_service_port': 'Where the proxy reaches its service.',
  'proxy.config, proxy.upstreams.config': 'Settings that are passed to the proxy.',
  'proxy.mesh_gateway.mode, proxy.upstreams.mesh_gateway.mode':
    'The mesh gateway for other datacenters: `none`, `local` or `remote`.',
  'proxy.upstreams.destination_name, proxy.upstreams.datacenter, proxy.upstreams.destination_namespace':
    'An upstream, which this service calls. Namespaces need Consul Enterprise.',
  'proxy.upstreams.destination_type': '`service` or `prepared_query`.',
  'proxy.upstreams.local_bind_address, proxy.upstreams.local_bind_port':
    'Where the proxy listens for connections to the upstream.',
  'proxy.expose.checks, proxy.expose.paths.path':
    'Makes health checks or an HTTP path reachable without service mesh TLS.',
  'proxy.expose.paths.listener_port, proxy.expose.paths.local_path_port':
    "That path's port on the proxy and on the service.",
  'proxy.expose.paths.protocol': '`http` or `http2`.',
  'proxy.upstreams.destination_partition, proxy.upstreams.destination_peer, proxy.upstreams.destination_port, proxy.upstreams.local_bind_socket_path':
    'An upstream with one of these keys is skipped. The partition `default` is allowed.',
  'proxy.expose.port, proxy.local_service_socket_path, proxy.mode, proxy.transparent_proxy, proxy.upstreams.local_bind_socket_mode, ai':
    'These keys have no effect.',
};

export const watchKeyHelp: Readonly<Record<string, string>> = {
  type: 'The data to watch: `key`, `keyprefix`, `services`, `nodes`, `service`, `checks` or `event`.',
  'args, handler': 'The command, as a list or as a string for the shell. It receives the new data as JSON.',
  handler_type: '`script` or `http`.',
  'http_handler_config.path': 'The URL to send the data to.',
  'http_handler_config.method, http_handler_config.timeout': 'Default: POST and 10s.',
  'http_handler_config.header': 'The headers, each with a list of values.',
  'http_handler_config.tls_skip_verify': 'Disables certificate verification.',
  'key, prefix, name': 'What to watch, for the types `key`, `keyprefix` and `event` respectively.',
  service: 'The service, for the types `service` and `checks`.',
  tag: 'A tag or a list of tags to filter by.',
  passingonly: 'Includes only healthy instances.',
  state: 'The status, for the type `checks`: `passing`, `warning`, `critical` or `any`.',
  filter: 'A filter expression, for the types `services`, `nodes`, `service` and `checks`.',
  service_id: 'Has no effect. Watches of a local service or of the service mesh certificates are skipped.',
  datacenter: "Default: the agent's datacenter.",
  token: 'The ACL token for reading the data.',
  stale: 'Lets any server respond, not only the leader.',
};
