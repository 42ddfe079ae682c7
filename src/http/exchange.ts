/** The state of one request and its response. */
import type { Recall } from './cache/response-cache.ts';
import type { Endpoint } from './endpoint.ts';
import type { HttpMessages } from './request.ts';

export interface Exchange extends HttpMessages {
  /** The URL as the client sent it. */
  readonly url: string;
  /** The value of `Access-Control-Allow-Origin` for an allowed cross-origin request, or "". */
  readonly granted: string;
  /** The arrival time on the monotonic clock (ms). */
  readonly began: number;
  /** Null if no endpoint serves the path. Such responses omit the common headers. */
  readonly endpoint: Endpoint | null;
  /** Set if the response can be reused for identical requests. */
  recall: Recall | null;
}
