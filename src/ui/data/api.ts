/** Asks the agent that served the page: same origin, with the token of this tab. */
import { signal } from '@preact/signals';
import { isCanonicalPath } from '../canonical-path.ts';

const tokenKey = 'portolan-token';

/** Lives as long as the tab and travels as a header, never in an address. */
export const token = signal(sessionStorage.getItem(tokenKey) ?? '');

export function setToken(secret: string): void {
  if (secret === '') sessionStorage.removeItem(tokenKey);
  else sessionStorage.setItem(tokenKey, secret);
  token.value = secret;
}

/** The agent answered, and refused. */
export class RefusedError extends Error {
  readonly status: number;

  constructor(status: number, text: string) {
    super(text.trim() || `status ${status}`);
    this.name = 'RefusedError';
    this.status = status;
  }

  /** Its token may not do this. */
  get isDenied(): boolean {
    return this.status === 403 || /Permission denied|ACL not found/.test(this.message);
  }
}

export interface Reply {
  readonly text: string;
  /** X-Consul-Index; 0 when the answer cannot be waited for. */
  readonly index: number;
}

export async function ask(
  path: string,
  options: {
    readonly method?: 'GET' | 'PUT' | 'POST' | 'DELETE';
    readonly body?: string | Uint8Array<ArrayBuffer>;
    readonly signal?: AbortSignal;
  } = {},
): Promise<Reply> {
  const { method = 'GET', body, signal: abort } = options;
  if (!isCanonicalPath(path)) {
    throw new RefusedError(400, 'A name with an empty, "." or ".." path segment cannot be used in a URL.');
  }
  const response = await fetch(path, {
    method,
    cache: 'no-store',
    headers: token.value === '' ? {} : { 'X-Consul-Token': token.value },
    ...(body === undefined ? {} : { body }),
    ...(abort === undefined ? {} : { signal: abort }),
  });
  const text = await response.text();
  if (!response.ok) throw new RefusedError(response.status, text);
  return { text, index: Number(response.headers.get('X-Consul-Index') ?? 0) };
}

/** `path` with a parameter more. */
export function withQuery(path: string, name: string, value: string | number): string {
  return `${path}${path.includes('?') ? '&' : '?'}${name}=${encodeURIComponent(value)}`;
}
