/**
 * Derives network coordinates from pings. Each ack carries the sender's coordinate, and its round-trip time measures
 * the distance.
 */
import { decodeShape, encodeShape, MsgpackError, shapes } from '../../../base/codec/index.ts';
import type { Logger, Metrics, Random } from '../../../base/interfaces/index.ts';
import type { Coordinate } from '../../../base/model/index.ts';
import type { MemberlistDelegate } from '../memberlist/index.ts';
import { CoordinateClient } from './coordinate-client.ts';
import { SerfError } from './events.ts';
import { withType } from './messages.ts';

const pingVersion = 1;
const coordinate = shapes.struct({
  Vec: shapes.fullList(shapes.float64),
  Error: shapes.float64,
  Adjustment: shapes.float64,
  Height: shapes.float64,
});

/** Encodes the ack payload, which contains the sender's network coordinate. */
export function encodePing(own: Coordinate): Uint8Array {
  return withType(pingVersion, encodeShape(coordinate, own));
}

/** Returns null if the sender has coordinates disabled. @throws SerfError, MsgpackError */
export function decodePing(payload: Uint8Array): Coordinate | null {
  if (payload.length === 0) return null;
  if (payload[0] !== pingVersion) throw new SerfError(`unsupported ping version: ${payload[0]}`);
  return decodeShape(coordinate, payload.subarray(1));
}

export class PingDelegate implements Pick<MemberlistDelegate, 'ackPayload' | 'notifyPingComplete'> {
  readonly #client: CoordinateClient;
  readonly #logger: Logger;
  readonly #metrics: Metrics;
  /** The last reported coordinate of each other member. */
  readonly #others = new Map<string, Coordinate>();

  constructor(options: { readonly random: Random; readonly logger: Logger; readonly metrics: Metrics }) {
    this.#client = new CoordinateClient(options.random);
    this.#logger = options.logger;
    this.#metrics = options.metrics;
  }

  /** The local coordinate. */
  get coordinate(): Coordinate {
    return this.#client.coordinate;
  }

  /** The number of times that the coordinate became invalid and was reset. */
  get resets(): number {
    return this.#client.resets;
  }

  /** Returns the coordinate that a member reported in its last ack. */
  coordinateOf(name: string): Coordinate | undefined {
    return this.#others.get(name);
  }

  /** Discards the data of a reaped member. */
  forget(name: string): void {
    this.#client.forget(name);
    this.#others.delete(name);
  }

  ackPayload(): Uint8Array {
    return encodePing(this.#client.coordinate);
  }

  notifyPingComplete({ name }: { readonly name: string }, rttMs: number, payload: Uint8Array): void {
    try {
      const other = decodePing(payload);
      if (other === null) return;
      const before = this.#client.coordinate;
      const problem = this.#client.update(name, other, rttMs / 1000);
      if (problem !== null) {
        this.#metrics.count(['serf', 'coordinate', 'rejected']);
        this.#logger.error('serf: Rejected coordinate', { node: name, problem });
        return;
      }
      const movedMs = Math.abs(this.#client.coordinate.Adjustment - before.Adjustment) * 1000;
      this.#metrics.sample(['serf', 'coordinate', 'adjustment-ms'], movedMs);
      this.#others.set(name, Object.freeze(other));
    } catch (error) {
      if (!(error instanceof MsgpackError || error instanceof SerfError)) throw error;
      this.#logger.error('serf: Failed to decode coordinate from ping', { node: name, error });
    }
  }
}
