/** `host:port`, with an IPv6 host in brackets (RFC 3986 §3.2.2). */
export function hostPort(host: string, port: number): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}

interface HostPort {
  readonly host: string;
  readonly port: number;
}

export const portMax = 65_535;

/** Parses `host:port` or `[v6]:port`, and returns undefined for other input. The host may be empty. */
export function splitHostPort(text: string): HostPort | undefined {
  const match = /^(?:\[([^\]]*)\]|([^:]*)):(\d{1,5})$/.exec(text);
  if (match === null) return undefined;
  const port = Number(match[3]);
  return port > portMax ? undefined : { host: match[1] ?? match[2] ?? '', port };
}

/** Parses the Raft address of a server. The host is required, and an IPv6 host may lack its brackets. */
export function splitServerAddress(text: string): HostPort | undefined {
  const parts = splitHostPort(text) ?? splitHostPort(text.replace(/^(.*):/, '[$1]:'));
  return parts?.host === '' ? undefined : parts;
}
