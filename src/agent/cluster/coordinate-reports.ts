import type { Clock, Logger, Random, Timer } from '../../interfaces/index.ts';
/**
 * Tells the servers where this node stands in the network, again and again: the more members, the more seldom, so that
 * all together stay below a fixed rate. A report that fails is only logged; the next one comes anyway. Want of rights
 * is told once: it lasts until somebody gives them.
 */
import type { Coordinate, NamedCaller } from '../../model/index.ts';
import { isBlocked } from '../security/acl.ts';

/** Shortest time between two reports of a node, ms. */
export const coordinateIntervalMinMs = 15_000;
/** Reports of all nodes together a second. */
export const coordinateReportsPerSecond = 64;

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
    /** The public ID of a token, for the log. */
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

  /** The first report comes after a whole interval. */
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
      if (!(error instanceof Error && isBlocked(error))) {
        this.#logger.error('Coordinate update error', { error });
        return;
      }
      const isNews = !this.#isBlocked;
      this.#isBlocked = true;
      if (isNews) {
        this.#logger.warn('Coordinate update blocked by ACLs', { accessorID: await this.#accessorOf(token) });
      }
    }
  }
}
