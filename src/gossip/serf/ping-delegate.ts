/**
 * What pings tell about where members are: every ack brings its sender's coordinate, and how long it took measures the
 * way there.
 */
import { MsgpackError } from '../../codec/index.ts';
import type { Logger, Metrics, Random } from '../../interfaces/index.ts';
import type { Coordinate } from '../../model/index.ts';
import type { MemberlistDelegate } from '../memberlist/index.ts';
import { CoordinateClient } from './coordinate-client.ts';
import { SerfError } from './events.ts';
import { decodePing, encodePing } from './ping-payload.ts';

export class PingDelegate implements Pick<MemberlistDelegate, 'ackPayload' | 'notifyPingComplete'> {
  readonly #client: CoordinateClient;
  readonly #logger: Logger;
  readonly #metrics: Metrics;
  /** Of other members, as they last said. */
  readonly #others = new Map<string, Coordinate>();

  constructor(options: { readonly random: Random; readonly logger: Logger; readonly metrics: Metrics }) {
    this.#client = new CoordinateClient(options.random);
    this.#logger = options.logger;
    this.#metrics = options.metrics;
  }

  /** Where this node stands. */
  get coordinate(): Coordinate {
    return this.#client.coordinate;
  }

  /** How often it came to nothing and began anew. */
  get resets(): number {
    return this.#client.resets;
  }

  /** Where another member stood when it was last pinged. */
  coordinateOf(name: string): Coordinate | undefined {
    return this.#others.get(name);
  }

  /** A member is gone for good. */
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
