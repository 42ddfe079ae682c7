/** How to ask for a service from a shell, as lines to copy. Pure; the page and the terminal each know where they asked. */
export interface AskedAt {
  /** Of the agent, as it was reached. */
  readonly host: string;
  /** 0 when DNS is off. */
  readonly dnsPort: number;
  /** Without a dot at the end: `consul`. */
  readonly domain: string;
  /** Of its HTTP API: `localhost:8500`, `https://agent:8501`. */
  readonly http: string;
  /** When it is another one than the agent's own. */
  readonly datacenter?: string;
}

/** Undefined when DNS is off or cannot say the name. */
export function digLine(name: string, { host, dnsPort, domain, datacenter }: AskedAt): string | undefined {
  if (dnsPort === 0 || !/^[\w-]+$/.test(name)) return undefined;
  const place = datacenter === undefined ? '' : `.${datacenter}`;
  const port = dnsPort === 53 ? '' : ` -p ${dnsPort}`;
  // A URL has an IPv6 address in brackets, dig without.
  return `dig @${host.replace(/^\[|\]$/g, '')}${port} ${name}.service${place}.${domain} SRV`;
}

export function curlLine(name: string, { http, datacenter }: AskedAt): string {
  const place = datacenter === undefined ? '' : `&dc=${datacenter}`;
  // The one character that a URL may hold and that would end the shell's text.
  const path = encodeURIComponent(name).replaceAll("'", '%27');
  return `curl '${http}/v1/health/service/${path}?passing${place}'`;
}
