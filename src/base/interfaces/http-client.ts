/** The interface for outbound HTTP requests. */

/**
 * Sends one request on a new connection and does not follow redirects. Rejects with the system error, which has a
 * `code`, or with the abort reason.
 */
export type HttpClient = (request: {
  readonly method: 'GET' | 'PUT' | 'POST';
  /** With scheme `http` or `https`. */
  readonly url: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: string;
  /** The trusted CA certificates in PEM. The default is the system's trust store. */
  readonly ca?: string;
  readonly signal: AbortSignal;
}) => Promise<{
  readonly status: number;
  /** The server's reason phrase. */
  readonly statusText: string;
  /** Names in lower case. */
  readonly headers: Readonly<Record<string, string | undefined>>;
  readonly body: string;
}>;
