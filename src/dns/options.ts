/** The options of the DNS server. A reload replaces them as a whole. */
import type { Config } from '../base/config/index.ts';

/** `config/keys/apis.ts` declares and describes the fields of `Config['dns']`. */
export type DnsOptions = Config['dns'] & {
  readonly nodeName: string;
  readonly datacenter: string;
  /** Responds with WAN addresses for nodes and services in other datacenters. */
  readonly translateWanAddrs: boolean;
};

/** Consul's default options. The node name and the datacenter are omitted because they have no default here. */
export const defaultDnsOptions: Omit<DnsOptions, 'nodeName' | 'datacenter'> = Object.freeze({
  domain: 'consul.',
  altDomain: '',
  nodeTtlMs: 0,
  serviceTtlMs: {},
  onlyPassing: false,
  udpAnswerLimit: 3,
  aRecordLimit: 0,
  enableTruncate: false,
  disableCompression: false,
  soa: { refresh: 3600, retry: 600, expire: 86_400, minTtl: 0 },
  nodeMetaTxt: true,
  allowStale: true,
  maxStaleMs: 87_600 * 3_600_000,
  useCache: false,
  cacheMaxAgeMs: 0,
  recursors: [],
  recursorTimeoutMs: 2000,
  translateWanAddrs: false,
});

/** Returns `max_stale` in ms, or Infinity for its default of ten years. */
export function staleLimitMs({ maxStaleMs }: DnsOptions): number {
  return maxStaleMs < defaultDnsOptions.maxStaleMs ? maxStaleMs : Infinity;
}

/**
 * Returns the TTL of a service in whole seconds. It uses the exact key, or else the longest matching prefix that ends
 * in `*`, or else 0. The name of a query is in lower case, so a key with upper-case letters never matches.
 */
export function serviceTtlSeconds(ttls: DnsOptions['serviceTtlMs'], service: string): number {
  const exact = Object.hasOwn(ttls, service) ? ttls[service] : undefined;
  if (exact !== undefined) return Math.trunc(exact / 1000);
  let best = '';
  for (const key of Object.keys(ttls)) {
    if (key.endsWith('*') && service.startsWith(key.slice(0, -1)) && key.length > best.length) best = key;
  }
  return best === '' ? 0 : Math.trunc(ttls[best]! / 1000);
}
