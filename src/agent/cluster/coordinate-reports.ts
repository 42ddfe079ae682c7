/**
 * Periodically sends this node's network coordinate to the servers. The interval grows with the cluster size, so that
 * the total rate stays below a fixed limit. A failed update is logged and not retried. An ACL denial is logged only
 * once, because it persists until an operator changes the permissions.
 */
import type { Clock, Logger, Random, Timer } from '../../base/interfaces/index.ts';
import { type Coordinate, isAclDenial, type NamedCaller } from '../../base/model/index.ts';

/** The minimum interval between two updates of a node, in ms. */
const coordinateIntervalMinMs = 15_000;
/** The target number of updates per second from all nodes together. */
const coordinateReportsPerSecond = 64;

export class CoordinateReports {
  readonly #caller: NamedCaller;
  readonly #datacenter: string;
  readonly #nodeName: string;
  readonly #token: () => string;
  readonly #accessorOf: (token: string) => Promise<string>;
  readonly #coordinate: () => Coordinate;
  readonly #memberCount: () => number;
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #logger: Logger;
  #timer: Timer | undefined;
  #isBlocked = false;

  constructor(dependencies: {
    readonly caller: NamedCaller;
    readonly datacenter: string;
    readonly nodeName: string;
    /** The agent's own token. */
    readonly token: () => string;
    /** Returns the accessor ID of a token, for the log. */
    readonly accessorOf: (token: string) => Promise<string>;
    readonly coordinate: () => Coordinate;
    readonly memberCount: () => number;
    readonly clock: Clock;
    readonly random: Random;
    readonly logger: Logger;
  }) {
    this.#caller = dependencies.caller;
    this.#datacenter = dependencies.datacenter;
    this.#nodeName = dependencies.nodeName;
    this.#token = dependencies.token;
    this.#accessorOf = dependencies.accessorOf;
    this.#coordinate = dependencies.coordinate;
    this.#memberCount = dependencies.memberCount;
    this.#clock = dependencies.clock;
    this.#random = dependencies.random;
    this.#logger = dependencies.logger;
  }

  /** Starts the periodic coordinate updates. The first update is sent after a full interval. */
  start(): void {
    const intervalMs = Math.max(coordinateIntervalMinMs, (this.#memberCount() / coordinateReportsPerSecond) * 1000);
    this.#timer = this.#clock.after(intervalMs * (1 + this.#random.next()), () => {
      this.start();
      void this.#report();
    });
  }

  stop(): void {
    this.#timer?.cancel();
  }

  async #report(): Promise<void> {
    const token = this.#token();
    try {
      await this.#caller.call('Coordinate.Update', {
        Datacenter: this.#datacenter,
        Node: this.#nodeName,
        Segment: '',
        Coord: this.#coordinate(),
        ...(token === '' ? {} : { Token: token }),
      });
      this.#isBlocked = false;
    } catch (error) {
      if (!isAclDenial(error)) {
        this.#logger.error('Coordinate update error', { error });
        return;
      }
      const isFirstDenial = !this.#isBlocked;
      this.#isBlocked = true;
      if (isFirstDenial) {
        this.#logger.warn('Coordinate update blocked by ACLs', { accessorID: await this.#accessorOf(token) });
      }
    }
  }
}
