/** One request and its answer under way. */
import type { Recall } from './cache/response-cache.ts';
import type { Endpoint } from './endpoint.ts';
import type { HttpMessages } from './request.ts';

export interface Exchange extends HttpMessages {
  /** As the client wrote it. */
  readonly url: string;
  /** The web page of another origin that is to be told that it may read the answer; "" for none. */
  readonly granted: string;
  /** When it came, on the monotonic clock (ms). */
  readonly began: number;
  /** null for a path that none has: such answers carry no common headers. */
  readonly endpoint: Endpoint | null;
  /** Set when others who ask the same may have this answer, too. */
  recall: Recall | null;
}
