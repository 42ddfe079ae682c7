/**
 * The limits of HTTP/2 connections. The classes in this file enforce the limits that `node:http2` does not enforce
 * itself.
 */
import type { ServerSessionOptions } from 'node:http2';
import type { Clock } from '../../../base/interfaces/index.ts';

/**
 * The maximum number of concurrent streams per connection. Clients open another connection or wait when they reach it.
 */
const streamsPerConnectionMax = 500;
/** The maximum size of the headers of a request, in bytes. `node:http2` cannot decode a longer URL or header value. */
const headerBytesMax = 64 * 1024;
/** The maximum number of headers of a request. Browsers send each cookie as a separate header. */
const headersMax = 512;
/**
 * The flow control window of a stream, in bytes. It limits how much of a request body is buffered before the handler
 * reads it.
 */
const streamWindowBytes = 64 * 1024;
/** The flow control window of a connection, in bytes. It allows several uploads at full speed. */
export const connectionWindowBytes = 1024 * 1024;
/**
 * The memory limit of a connection, in MB. Above it, `node:http2` rejects new streams. Pending writes can use up to 16
 * MiB per connection. The limit is higher than that, so that large responses do not make other requests fail.
 */
const sessionMemoryMbMax = 32;

export const sessionOptions: ServerSessionOptions = {
  maxHeaderListPairs: headersMax,
  maxSessionMemory: sessionMemoryMbMax,
  settings: {
    maxConcurrentStreams: streamsPerConnectionMax,
    maxHeaderListSize: headerBytesMax,
    initialWindowSize: streamWindowBytes,
  },
};

/** The stream quota of a client address is this number multiplied by `http_max_conns_per_client`. */
const streamsPerAllowedConnection = 50;
/**
 * The number of bytes that count as one extra stream in a client's quota. A request is charged for the size of its
 * headers. A request with a body is also charged for the flow control window, which is the most that can be buffered.
 */
const bytesPerStream = 16 * 1024;

/** Counts the open streams of each client address over all of its connections. */
export class StreamQuota {
  readonly #connectionsMax: () => number;
  readonly #open = new Map<string, number>();

  /** @param connectionsMax returns `limits.http_max_conns_per_client`, where 0 means no limit. */
  constructor(connectionsMax: () => number) {
    this.#connectionsMax = connectionsMax;
  }

  get streamsMax(): number {
    return this.#connectionsMax() * streamsPerAllowedConnection || Infinity;
  }

  /**
   * Counts a stream. The address is "" for a Unix socket, which has no limit.
   * @returns a function that releases the stream, or null if the address has reached its limit.
   */
  acquire(address: string, rawHeaders: readonly string[], hasBody: boolean): (() => void) | null {
    const bytes = rawHeaders.reduce((sum, { length }) => sum + length, hasBody ? streamWindowBytes : 0);
    const weight = 1 + Math.floor(bytes / bytesPerStream);
    const open = (this.#open.get(address) ?? 0) + weight;
    if (address !== '' && open > this.streamsMax) return null;
    this.#open.set(address, open);
    return () => {
      const remaining = this.#open.get(address)! - weight;
      if (remaining === 0) this.#open.delete(address);
      else this.#open.set(address, remaining);
    };
  }
}

/**
 * The number of stream resets that one connection may cause in a burst. It allows a client to cancel all of its
 * blocking queries twice.
 */
const resetBurst = 2 * streamsPerConnectionMax;
/** The sustained rate of resets. `node:http2` applies the same rate, but only to RST_STREAM frames from the client. */
const resetsPerSecond = 33;

/**
 * Limits the rate of stream resets on one connection, using a token bucket. A reset stream no longer counts as a
 * concurrent stream, so a client could otherwise start unlimited handlers (CVE-2023-44487). A client can also cause
 * resets by sending invalid frames.
 */
export class ResetLimit {
  readonly #clock: Clock;
  #tokens = resetBurst;
  #updatedMs: number;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#updatedMs = clock.monotonicMs();
  }

  /** Counts a reset and returns whether it is within the limit. */
  allow(): boolean {
    const nowMs = this.#clock.monotonicMs();
    this.#tokens = Math.min(resetBurst, this.#tokens + ((nowMs - this.#updatedMs) * resetsPerSecond) / 1000) - 1;
    this.#updatedMs = nowMs;
    return this.#tokens > 0;
  }
}
