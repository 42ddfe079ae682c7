/** The keys for the node's identity, addresses and ports. */
import { bool, computed, map, port, text } from './key-types.ts';

const toLowerCase = (name: string): string => name.toLowerCase();

export const identityKeys = {
  node_name: text('nodeName', {
    empty: 'unset',
    help: 'The name in the catalog and in DNS. Default: the host name.',
  }),
  node_id: computed('nodeId', 'string', {
    empty: 'unset',
    help: 'A UUID. Default: generated once and stored in `data_dir`.',
  }),
  disable_host_node_id: bool('disableHostNodeId', {
    default: true,
    help: 'Makes that ID random instead of deriving it from the host.',
  }),
  node_meta: map('nodeMeta', { reloadable: true, help: "The node's metadata." }),
  datacenter: text('datacenter', { default: 'dc1', convert: toLowerCase, help: "The agent's datacenter." }),
  primary_datacenter: computed('primaryDatacenter', 'string', {
    empty: 'unset',
    help: 'The datacenter from which the others replicate ACLs, config entries and intentions. Default: `datacenter`.',
  }),
  data_dir: computed('dataDir', 'string', {
    help: 'The directory for persistent state. Required except with `-dev`.',
  }),
  bind_addr: computed('addresses.bind', 'string', {
    default: '0.0.0.0',
    dev: '127.0.0.1',
    help: 'The listen address for gossip and server RPC.',
  }),
  advertise_addr: computed('addresses.advertise', 'string', {
    help: 'The [address at which other nodes reach this agent](#the-advertise-address). Default: detected.',
  }),
  advertise_addr_ipv4: computed('addresses.advertiseIpv4', 'string', {
    help: 'The address to advertise for that IP family on a dual-stack host.',
  }),
  advertise_addr_ipv6: computed('addresses.advertiseIpv6', 'string', {
    describedWith: 'advertise_addr_ipv4',
  }),
  advertise_addr_wan: computed('addresses.advertiseWan', 'string', {
    help: 'The address to advertise to other datacenters. Default: `advertise_addr`.',
  }),
  advertise_addr_wan_ipv4: computed('addresses.advertiseWanIpv4', 'string', {
    describedWith: 'advertise_addr_ipv4',
  }),
  tagged_addresses: map('addresses.tagged', { help: 'Additional addresses by name, such as `wan`.' }),
  translate_wan_addrs: bool('addresses.translateWan', {
    reloadable: true,
    help: 'Returns the `wan` address for nodes in other datacenters.',
  }),
  client_addr: computed('addresses.client', 'string', {
    default: '127.0.0.1',
    help: 'The listen addresses for HTTP and DNS, separated by spaces.',
  }),
  'addresses.dns': computed('addresses.dns', 'string', { help: 'Overrides `client_addr` for that protocol.' }),
  'addresses.http': computed('addresses.http', 'string', {
    help: 'Overrides it for HTTP, also with `unix:///path`.',
  }),
  'addresses.keep_loopback': computed('addresses.http', 'bool', {
    help: 'Always serves HTTP on 127.0.0.1 too, so that the CLI keeps working.',
  }),
  'addresses.https': computed('addresses.https', 'string', { describedWith: 'addresses.dns' }),
  'addresses.grpc': computed('addresses.grpc', 'string', {
    help: 'Has no effect.',
  }),
  'unix_sockets.mode': text('unixSockets.mode', { help: 'The file permissions of Unix sockets, such as `"0660"`.' }),
};

export const portKeys = {
  'ports.dns': port('ports.dns', {
    default: 8600,
    help: 'DNS (TCP and UDP). -1 disables any port.',
  }),
  'ports.http': port('ports.http', { default: 8500, help: 'The HTTP API.' }),
  'ports.https': port('ports.https', { default: -1, help: 'The HTTPS API.' }),
  'ports.metrics': port('ports.metrics', {
    default: -1,
    help: 'A port on `bind_addr` that serves only `GET /v1/agent/metrics`, without TLS. With ACLs, a request needs `agent:read`.',
  }),
  'ports.grpc': port('ports.grpc', {
    default: -1,
    dev: 8502,
    help: 'Only reported, because the agent has no gRPC listener.',
  }),
  'ports.serf_lan': port('ports.serfLan', {
    default: 8301,
    help: 'Gossip within the datacenter (TCP and UDP).',
  }),
  'ports.serf_wan': port('ports.serfWan', {
    default: 8302,
    help: 'Gossip between the servers of all datacenters (TCP and UDP).',
  }),
  'ports.server': port('ports.server', {
    default: 8300,
    help: 'RPC requests to servers.',
  }),
  'ports.sidecar_min_port': port('ports.sidecarMin', {
    default: 21_000,
    help: 'The range of ports for `sidecar_service` proxies.',
  }),
  'ports.sidecar_max_port': port('ports.sidecarMax', {
    default: 21_255,
    describedWith: 'ports.sidecar_min_port',
  }),
};
