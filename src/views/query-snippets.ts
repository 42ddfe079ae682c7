/**
 * Builds `dig` and `curl` commands that query a service. The functions are pure, and the caller passes the agent's
 * address.
 */
import { commandLine, quoteForPasting } from '../base/lib/index.ts';

export interface QueryTarget {
  /** The host name by which the agent was reached. */
  readonly host: string;
  /** The DNS port, or 0 if DNS is disabled. */
  readonly dnsPort: number;
  /** The DNS domain without a trailing dot, such as `consul`. */
  readonly domain: string;
  /** The address of the HTTP API, such as `localhost:8500` or `https://agent:8501`. */
  readonly http: string;
  /** The datacenter, if it is not the agent's own. */
  readonly datacenter?: string;
}

/**
 * Returns a `dig` command for the service's SRV records, or undefined if DNS is disabled or the name is not a valid DNS
 * label.
 */
export function digCommand(name: string, { host, dnsPort, domain, datacenter }: QueryTarget): string | undefined {
  if (dnsPort === 0 || !/^[\w-]+$/.test(name)) return undefined;
  const place = datacenter === undefined ? '' : `.${datacenter}`;
  // The brackets that a URL puts around an IPv6 address are removed, because dig does not accept them.
  const server = quoteForPasting(`@${host.replace(/^\[|\]$/g, '')}`);
  const flags = { '-p': dnsPort === 53 ? undefined : dnsPort };
  return commandLine(`dig ${server}`, flags, [`${name}.service${place}.${domain}`, 'SRV']);
}

export function curlCommand(name: string, { http, datacenter }: QueryTarget): string {
  const place = datacenter === undefined ? '' : `&dc=${urlEncode(datacenter)}`;
  return commandLine('curl', {}, [`${http}/v1/health/service/${urlEncode(name)}?passing${place}`]);
}

/** `encodeURIComponent` throws for a lone surrogate, and keeps single quotes, which are hard to read in a quoted word. */
const urlEncode = (text: string): string =>
  encodeURIComponent(text.replaceAll(/\p{Cs}/gu, '\ufffd')).replaceAll("'", '%27');

/** Returns a `curl` command that registers a first service with a check. */
export function registerCommand({ http }: QueryTarget): string {
  const definition = { Name: 'web', Port: 8080, Check: { TCP: '127.0.0.1:8080', Interval: '5s' } };
  return `curl -X PUT '${http}/v1/agent/service/register' \\\n  -d '${JSON.stringify(definition)}'`;
}
