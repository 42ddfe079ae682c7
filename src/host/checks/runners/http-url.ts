/** Parses the URLs of HTTP checks and their redirects, including the forms that Go accepts and `URL` rejects. */
import { isUtf8 } from 'node:buffer';

/** Matches the text before the host, and then a host that is empty or that has brackets without being IPv6. */
const unusualHost = /^((?:https?:)?\/\/(?:[^/?#\\]*@)?)(?:\[([\w.-]+)\]|(?=:\d))(?=(?::\d*)?(?:[/?#]|$))/i;

/** Removes the brackets around an IPv4 address or a name, and replaces an empty host with localhost. */
export function withStandardHost(url: string): string {
  return url.replace(unusualHost, (_match, prefix: string, host: string | undefined) => prefix + (host ?? 'localhost'));
}

/** Node.js decodes headers as Latin-1, but most servers send a location in UTF-8. */
export function decodeLocation(header: string): string {
  const bytes = Buffer.from(header, 'latin1');
  return isUtf8(bytes) ? bytes.toString('utf8') : header;
}

/**
 * Returns the path and the query. `URL` leaves some characters in a path that strict servers such as Tomcat reject.
 * As in Go, brackets are encoded only together with those.
 */
export function requestTargetOf({ pathname, search }: URL): string {
  const path = /[|^]/.test(pathname)
    ? pathname.replace(/[|^[\]]/g, (character) => encodeURIComponent(character))
    : pathname;
  return path + search;
}

export function requireHttpScheme(url: URL): URL {
  if (url.protocol === 'http:' || url.protocol === 'https:') return url;
  throw new Error(`unsupported protocol scheme ${JSON.stringify(url.protocol.slice(0, -1))}`);
}

export const portOf = (url: URL): number => Number(url.port || (url.protocol === 'https:' ? 443 : 80));

export function isSameTarget(a: URL, b: URL): boolean {
  return a.hostname === b.hostname && portOf(a) === portOf(b);
}
