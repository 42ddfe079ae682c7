export { createDnsServer, type DnsAddress, type DnsServer, type DnsServerDependencies } from './server.ts';
export { defaultDnsOptions, type DnsOptions, type SoaOptions } from './options.ts';
