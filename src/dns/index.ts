export {
  createDnsServer,
  type DnsAddress,
  type DnsServer,
  type DnsServerDependencies,
  type DnsSockets,
} from './server.ts';
export { defaultDnsOptions, type DnsOptions } from './options.ts';
export { ContainerDns } from './container-dns.ts';
export { endpointsOf, type InstanceEndpoint, type VirtualName, type VirtualZone } from './zones/virtual-zone.ts';
export type { ShortNames } from './zones/short-names.ts';
