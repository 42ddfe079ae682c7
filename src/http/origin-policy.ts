/**
 * Keeps web pages from using the agent through the browser of somebody who can reach it. A page of another origin is
 * told by what browsers say of it, and refused unless the configuration allows it. A page whose own name was made to
 * point here (DNS rebinding) looks like one of ours: it is told by that name. What is no browser is never refused.
 *
 * Pages cannot change `Origin`, `Host`, `Connection` and `Sec-Fetch-*`, all else they can. Browsers leave the last out
 * for plain HTTP at other names than localhost, where a page may read its own origin without an `Origin` either; what
 * tells a browser then is `Accept-Language`, which it always sends. Node's fetch sends that too, with `Sec-Fetch-Mode`.
 */
import type { IncomingHttpHeaders } from 'node:http';
import { isIP } from 'node:net';

export interface OriginSettings {
  readonly nodeName: string;
  /** Of our DNS, without dots around it. */
  readonly dnsDomain: string;
  /** `http_config.allowed_origins`: `https://host:port`, `host`, `null` for files, or `*`. */
  readonly allowedOrigins: readonly string[];
  /** `http_config.response_headers`, which may allow an origin in the browser's own way. */
  readonly responseHeaders: Readonly<Record<string, string>>;
}

/** `granted`: the browser is to be told that this origin may read the answer. */
export type Verdict = { readonly refusal: string } | { readonly granted: string } | null;

const anyOrigin = '*';
/** What browsers call the origin of files, and of pages that they trust with none. */
const noOrigin = 'null';
const allowHeader = 'access-control-allow-origin';

export class Origins {
  readonly #nodeName: string;
  readonly #domain: string;
  readonly #allowed: ReadonlySet<string>;
  /** Of `response_headers`; "" when there is none. */
  readonly #configured: string;

  constructor({ nodeName, dnsDomain, allowedOrigins, responseHeaders }: OriginSettings) {
    this.#nodeName = nodeName.toLowerCase();
    this.#domain = dnsDomain.toLowerCase().replaceAll(/^\.|\.$/g, '');
    this.#allowed = new Set(allowedOrigins.map(normalised));
    const header = Object.entries(responseHeaders).find(([name]) => name.toLowerCase() === allowHeader);
    this.#configured = header === undefined ? '' : normalised(header[1]);
  }

  /** @param isEncrypted whether the browser has seen a certificate for the name that it asked for. */
  judge(method: string, headers: IncomingHttpHeaders, isEncrypted: boolean): Verdict {
    if (!isBrowser(headers)) return null;
    const host = headers.host ?? '';
    const page = foreignPage(method, headers, host);
    if (page === null) {
      return isEncrypted || this.#isOurName(host) ? null : { refusal: strangeName(hostnameOf(host)) };
    }
    if (this.#configured === anyOrigin || (page !== '' && this.#configured === page)) return null;
    if (this.#allows(page)) return headers.origin === undefined ? null : { granted: headers.origin };
    return { refusal: strangePage(page) };
  }

  #isOurName(host: string): boolean {
    const name = hostnameOf(host);
    if (name === this.#nodeName || /^(?:.*\.)?localhost$/.test(name) || isIP(name) !== 0) return true;
    // Nobody outside can own a name without a dot (`portolan` in a compose project), or one of our own DNS.
    if (!name.includes('.') || name.endsWith(`.${this.#domain}`)) return true;
    // Before a proxy with TLS the browser has said https.
    return ['http', 'https'].some((scheme) => {
      const origin = normalised(`${scheme}://${host}`);
      return this.#configured === origin || this.#allows(origin);
    });
  }

  /** @param page normalised. */
  #allows(page: string): boolean {
    if (this.#allowed.has(anyOrigin)) return true;
    const [, host = ''] = page.split('://');
    return [page, host, hostnameOf(host)].some((spelling) => spelling !== '' && this.#allowed.has(spelling));
  }
}

export function isBrowser(headers: IncomingHttpHeaders): boolean {
  if (headers.origin !== undefined || headers['sec-fetch-site'] !== undefined) return true;
  if (headers['accept-language'] === undefined || headers['sec-fetch-mode'] !== undefined) return false;
  // Proxies change the one, pages the other.
  return headers.connection?.toLowerCase() === 'keep-alive' || headers['user-agent']?.startsWith('Mozilla/') === true;
}

/** The origin of the page that asks when it is another than the agent's own, "" when it does not say which; else null. */
function foreignPage(method: string, headers: IncomingHttpHeaders, host: string): string | null {
  const { origin, referer } = headers;
  const site = headers['sec-fetch-site'];
  // The address bar and bookmarks are `none`.
  if (site === 'same-origin' || site === 'none') return null;
  if (origin !== undefined) return isOriginOf(host, origin) ? null : normalised(origin);
  if (site === undefined) return null;
  // Whoever follows a link sees the answer; the page with the link does not.
  if (method === 'GET' && headers['sec-fetch-mode'] === 'navigate' && headers['sec-fetch-dest'] === 'document') {
    return null;
  }
  return referer === undefined ? '' : (parsed(referer)?.origin ?? '');
}

function isOriginOf(host: string, origin: string): boolean {
  const url = parsed(origin);
  // The usual port may be left out or not.
  return url !== null && host !== '' && parsed(`${url.protocol}//${host}`)?.host === url.host;
}

/** In lower case, without the scheme's own port and a final slash; names of hosts stay what they are. */
function normalised(origin: string): string {
  const text = origin.trim().toLowerCase().replace(/\/$/, '');
  const url = text.includes('://') ? parsed(text) : null;
  return url === null || url.origin === noOrigin ? text : url.origin;
}

function parsed(url: string): URL | null {
  return URL.canParse(url) ? new URL(url) : null;
}

/** Without port, brackets and a final dot. */
function hostnameOf(host: string): string {
  const [, v6, name = ''] = /^(?:\[([^\]]*)\]|([^:]*))/.exec(host.toLowerCase()) ?? [];
  return v6 ?? name.replace(/\.$/, '');
}

function strangePage(page: string): string {
  const who = page === '' ? 'another origin' : page === noOrigin ? 'no origin (a file, or a sandbox)' : page;
  return `A web page of ${who} may not use this agent. To allow it: ${setting(page === '' ? 'https://its-host' : page)}`;
}

function strangeName(name: string): string {
  return `A browser asked for this agent as ${name}, which is none of its names. Use its address, or allow the name: ${setting(name)}`;
}

function setting(entry: string): string {
  return `http_config { allowed_origins = [${JSON.stringify(entry)}] }`;
}
