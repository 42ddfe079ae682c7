/** Sends requests to the agent that served the page, with this tab's ACL token. */
import { signal } from '@preact/signals';
import { isCanonicalPath } from '../canonical-path.ts';

const tokenKey = 'portolan-token';

/** The token is stored for the lifetime of the tab and is sent in a header, never in a URL. */
export const token = signal(sessionStorage.getItem(tokenKey) ?? '');

export function setToken(secret: string): void {
  if (secret === '') sessionStorage.removeItem(tokenKey);
  else sessionStorage.setItem(tokenKey, secret);
  token.value = secret;
}

/** The agent returned an error response. */
export class ApiError extends Error {
  readonly status: number;

  constructor(status: number, text: string) {
    super(text.trim() || `The request failed with HTTP status ${status}.`);
    this.name = 'ApiError';
    this.status = status;
  }

  /** Whether the token lacks permission for the request. */
  get isDenied(): boolean {
    return this.status === 403 || /Permission denied|ACL not found/.test(this.message);
  }
}

export interface ApiResponse {
  readonly text: string;
  /** The `X-Consul-Index` header, or 0 if the endpoint does not support blocking queries. */
  readonly index: number;
}

export async function apiRequest(
  path: string,
  options: {
    readonly method?: 'GET' | 'PUT' | 'POST' | 'DELETE';
    readonly body?: string | Uint8Array<ArrayBuffer>;
    readonly signal?: AbortSignal;
  } = {},
): Promise<ApiResponse> {
  const { method = 'GET', body, signal: abort } = options;
  if (!isCanonicalPath(path)) {
    throw new ApiError(400, 'A name with an empty, "." or ".." path segment cannot be used in a URL.');
  }
  const response = await fetch(path, {
    method,
    cache: 'no-store',
    headers: token.value === '' ? {} : { 'X-Consul-Token': token.value },
    ...(body === undefined ? {} : { body }),
    ...(abort === undefined ? {} : { signal: abort }),
  });
  const text = await response.text();
  if (!response.ok) throw new ApiError(response.status, text);
  return { text, index: Number(response.headers.get('X-Consul-Index') ?? 0) };
}

/** Appends a query parameter to `path`. */
export function withQuery(path: string, name: string, value: string | number): string {
  return `${path}${path.includes('?') ? '&' : '?'}${name}=${encodeURIComponent(value)}`;
}
