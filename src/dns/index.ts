export { createDnsServer, type DnsAddress, type DnsServer } from './server.ts';
export { defaultDnsOptions, type DnsOptions } from './options.ts';
