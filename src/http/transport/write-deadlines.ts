/**
 * Closes connections whose clients stop reading a response. The write deadline gets shorter as unsent responses hold
 * more memory, so that a single slow client is tolerated and many of them cannot exhaust the memory.
 */
import type { ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { Clock, Logger } from '../../base/interfaces/index.ts';
import { remoteEndpointOf } from './connections.ts';

/** The longest time without write progress, in ms. */
const writeDeadlineMs = 60_000;
/**
 * The shorter write deadlines that apply when all unsent responses together exceed a size. The largest size is first.
 */
const pressureDeadlines = [
  { aboveBytes: 96 * 1024 * 1024, deadlineMs: 500 },
  { aboveBytes: 32 * 1024 * 1024, deadlineMs: 5_000 },
] as const;
/**
 * The interval between checks for write progress, in ms. A client's stall time is the number of checks without progress
 * times this interval. Measuring elapsed time instead would disconnect clients when the agent itself is busy.
 */
const sweepIntervalMs = 250;

/**
 * The data that a response keeps in memory until it is sent. If several responses share one such object, its size is
 * counted once.
 */
export interface Payload {
  readonly length: number;
}

interface Reader {
  readonly responses: Map<ServerResponse, Payload>;
  flushedBytes: number;
  stalledMs: number;
}

export class WriteDeadlines {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #readers = new Map<Socket, Reader>();
  readonly #references = new Map<Payload, number>();
  #heldBytes = 0;
  #isSweepScheduled = false;

  constructor(deps: { readonly clock: Clock; readonly logger: Logger }) {
    this.#clock = deps.clock;
    this.#logger = deps.logger;
  }

  /** Applies the write deadline to a response until it is sent. A second call for the same response has no effect. */
  watch(socket: Socket, response: ServerResponse, payload: Payload): void {
    const reader = this.#readers.get(socket) ?? { responses: new Map(), flushedBytes: 0, stalledMs: 0 };
    if (reader.responses.has(response)) return;
    this.#readers.set(socket, reader);
    reader.responses.set(response, payload);
    this.#reference(payload, 1);
    response.once('close', () => this.#forget(socket, reader, response));
    this.#scheduleSweep();
  }

  #forget(socket: Socket, reader: Reader, response: ServerResponse): void {
    const payload = reader.responses.get(response);
    if (payload === undefined) return;
    reader.responses.delete(response);
    this.#reference(payload, -1);
    if (reader.responses.size === 0) this.#readers.delete(socket);
  }

  #reference(payload: Payload, change: 1 | -1): void {
    const before = this.#references.get(payload) ?? 0;
    const after = before + change;
    if (before === 0 || after === 0) this.#heldBytes += change * payload.length;
    if (after === 0) this.#references.delete(payload);
    else this.#references.set(payload, after);
  }

  #scheduleSweep(): void {
    if (this.#isSweepScheduled || this.#readers.size === 0) return;
    this.#isSweepScheduled = true;
    this.#clock.after(sweepIntervalMs, () => {
      this.#isSweepScheduled = false;
      for (const [socket, reader] of this.#readers) this.#inspect(socket, reader);
      this.#scheduleSweep();
    });
  }

  #inspect(socket: Socket, reader: Reader): void {
    if (!socket.destroyed) {
      const flushedBytes = socket.bytesWritten - socket.writableLength;
      const isStalled = socket.writableLength > 0 && flushedBytes === reader.flushedBytes;
      reader.flushedBytes = flushedBytes;
      reader.stalledMs = isStalled ? reader.stalledMs + sweepIntervalMs : 0;
      if (!isStalled || reader.stalledMs < this.#deadlineMs(reader)) return;
      this.#logger.warn('Closed the connection of a client that does not read its response', {
        from: remoteEndpointOf(socket),
        stalled_ms: reader.stalledMs,
        unsent_bytes_total: this.#heldBytes,
      });
      socket.destroy();
    }
    // The responses of the closed socket are removed from tracking here. A `close` event normally does that, but a
    // queued pipelined response never emits one.
    for (const response of reader.responses.keys()) this.#forget(socket, reader, response);
  }

  #deadlineMs({ responses }: Reader): number {
    const holdsMemory = [...responses.values()].some(({ length }) => length > 0);
    const pressure = pressureDeadlines.find(({ aboveBytes }) => this.#heldBytes > aboveBytes);
    return holdsMemory && pressure !== undefined ? pressure.deadlineMs : writeDeadlineMs;
  }
}
