import type { IncomingMessage } from 'node:http';
/**
 * Go's rules for paths, methods and bytes, where fastify's are others.
 *
 * - A path is bytes: a KV key may be any, and fastify refuses what is no UTF-8. It gets the decoded bytes to look up.
 * - A path alone decides which endpoint answers, the method is looked at afterwards: a GET of `/v1/agent/service/register`
 *   does not reach `/v1/agent/service/`. Fastify has a tree of routes for every method. So all routes are in one tree, and
 *   every request is looked up there; a route for every method took 40 ms more at each start.
 * - That tree is GET's, whose bodies fastify leaves alone. Here a body of any content type, or of none, is read when a
 *   handler asks for it: refusals that need none come first, and a snapshot may have any size.
 * - Paths that are not clean, or lack their final slash, are redirected; what no endpoint has is 404 without a body.
 */
import type { FastifyInstance } from 'fastify';
import { type ByteString, byteStringToUtf8 } from '../lib/index.ts';
import type { Endpoint } from './endpoint.ts';
import { percentDecode } from './query-string.ts';
import { type Answer, Body, empty, type Header, text } from './response.ts';

/** The method whose tree has the routes. */
export const treeMethod = 'GET';

/** A request on its way through the tree: its own method and URL are elsewhere. */
interface Routed extends IncomingMessage {
  originalMethod?: string;
  /** By fastify. */
  originalUrl?: string;
}

/** No path has this character, so it can stand for those that mean something to the tree. */
const other = '\u007f';
/** Leads to no route. */
const nowhere = `/${other}`;
/** Says itself what it names: printable ASCII without escapes, no empty, `.` or `..` segment. */
const plainUrl = /^(?:\/(?!\.{0,2}\/|\.{1,2}(?:\?|$))[!-"$&-)+-.0->@-~]*)+(?:\?|$)/;

/** For `rewriteUrl`: where in the tree a request is looked up. */
export function lookedUpAt(incoming: IncomingMessage, mayBeUnprintable: boolean): string {
  const { method = '', url = '' } = incoming;
  (incoming as Routed).originalMethod = method;
  incoming.method = treeMethod;
  if (plainUrl.test(url)) return url;
  const { path, search } = targetOf(url);
  if (path === null || cleanPath(path) !== path || !(mayBeUnprintable || isPrintable(path))) return nowhere;
  return search === '' ? treePath(path) : `${treePath(path)}?${search}`;
}

/** The route of an endpoint. */
export function routeOf({ pattern }: Endpoint): string {
  const path = treePath(pattern).replaceAll(':', '::');
  return path.endsWith('/') ? `${path}*` : path;
}

function treePath(path: ByteString): string {
  return path.replaceAll(/[%?#*]/g, other);
}

/** As the client wrote it. */
export function methodOf(incoming: IncomingMessage): string {
  return (incoming as Routed).originalMethod ?? '';
}

/** As the client wrote it. */
export function urlOf(incoming: IncomingMessage): string {
  return (incoming as Routed).originalUrl ?? '';
}

/** The path of a request, null when an escape in it cannot be decoded. */
export function pathOf(url: string): ByteString | null {
  if (!url.startsWith('/')) return targetOf(url).path;
  const mark = url.indexOf('?');
  return percentDecode(mark < 0 ? url : url.slice(0, mark));
}

function targetOf(url: string): { readonly path: ByteString | null; readonly search: string } {
  // Clients that take this for a proxy say where it is.
  const target = url.startsWith('/') ? url : url.replace(/^https?:\/\/[^/?]*\/?/i, '/');
  const mark = target.indexOf('?');
  if (mark < 0) return { path: percentDecode(target), search: '' };
  return { path: percentDecode(target.slice(0, mark)), search: target.slice(mark + 1) };
}

/** What becomes of a path that no endpoint has. */
export function strayAnswer(app: FastifyInstance, method: string, url: string, mayBeUnprintable: boolean): Answer {
  const { path, search } = targetOf(url);
  if (path === null) return { ...text(400, '400 Bad Request'), close: true };
  if (!(mayBeUnprintable || isPrintable(path))) return empty(400);
  const clean = cleanPath(path);
  if (clean !== path) return redirect(method, clean, search);
  return patternAt(app, `${path}/`) === null ? empty(404) : redirect(method, `${path}/`, search);
}

/** The pattern of the endpoint that a path leads to, null when there is none. */
export function patternAt(app: FastifyInstance, path: ByteString): string | null {
  const found = app.findRoute({ method: treeMethod, url: treePath(path) }) as { readonly params: object } | null;
  if (found === null) return null;
  const { '*': rest = '' } = found.params as { readonly '*'?: string };
  return path.slice(0, path.length - rest.length);
}

export function redirect(method: string, path: ByteString, search: string): Answer {
  const location = encodePath(path) + (search === '' ? '' : `?${search}`);
  const headers: Header[] = [['Location', location]];
  if (method !== 'GET' && method !== 'HEAD') return empty(301, headers);
  const escaped = location
    .replaceAll('&', '&amp;')
    .replaceAll('<', '&lt;')
    .replaceAll('>', '&gt;')
    .replaceAll('"', '&#34;')
    .replaceAll("'", '&#39;');
  headers.push(['Content-Type', 'text/html; charset=utf-8']);
  return { status: 301, headers, body: new Body(`<a href="${escaped}">Moved Permanently</a>.\n\n`) };
}

/** Removes empty, `.` and `..` segments; a final slash stays. */
function cleanPath(path: ByteString): ByteString {
  if (path.startsWith('/') && !/\/(?:\/|\.{1,2}(?:\/|$))/.test(path)) return path;
  const segments: string[] = [];
  for (const segment of path.split('/')) {
    if (segment === '..') segments.pop();
    else if (segment !== '' && segment !== '.') segments.push(segment);
  }
  const clean = `/${segments.join('/')}`;
  return path.endsWith('/') && clean !== '/' ? `${clean}/` : clean;
}

/** Percent-encodes a path as Go does in a `Location`. */
function encodePath(path: ByteString): string {
  return path.replaceAll(
    /[^\w\-.~$&+,/:;=@]/g,
    (c) => `%${c.charCodeAt(0).toString(16).toUpperCase().padStart(2, '0')}`,
  );
}

/** Go's `unicode.IsPrint`: letters, marks, numbers, punctuation, symbols and the blank. */
function isPrintable(path: ByteString): boolean {
  return /^[\u0020-\u007e]*$/.test(path) || !/[^\p{L}\p{M}\p{N}\p{P}\p{S} ]/u.test(byteStringToUtf8(path));
}
