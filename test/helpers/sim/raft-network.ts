/**
 * Carries requests between simulated Raft servers, with seeded delays, loss, duplication, reordering and partitions.
 * Messages are passed as objects, because their encoding is tested elsewhere.
 */
import type { Clock } from '../../../src/base/interfaces/index.ts';
import type {
  RaftReply,
  RaftRequest,
  RaftResponse,
  RaftTransport,
  SnapshotBody,
} from '../../../src/cluster/raft/index.ts';
import type { SeededRandom } from './seeded-random.ts';

type Handler = (request: RaftRequest, body: SnapshotBody | undefined) => Promise<RaftReply>;

/**
 * The delay of a duplicate request is up to this many times the normal delay, so it can arrive after its sender has
 * stopped being the leader.
 */
const duplicateDelayFactor = 100;

/** One shared timeout error. Creating an error is expensive, and the simulations have thousands of timeouts. */
const timeoutError = new Error('i/o timeout');

export interface RaftNetworkOptions {
  readonly clock: Clock;
  readonly random: SeededRandom;
  /** The maximum one-way delay, in ms. */
  readonly delayMs: number;
  /** The request timeout, in ms. */
  readonly timeoutMs: number;
}

export class RaftNetwork {
  /** The fraction of messages that are lost, from 0 to 1. */
  lossRate = 0;
  /** The fraction of requests that are delivered again much later. */
  duplicateRate = 0;
  readonly #options: RaftNetworkOptions;
  readonly #handlers = new Map<string, Handler>();
  /** Servers in different groups cannot reach each other. The default group is 0. */
  #groups = new Map<string, number>();
  /** Links, written as `from>to`, that are blocked in that direction only. */
  readonly #cut = new Set<string>();

  constructor(options: RaftNetworkOptions) {
    this.#options = options;
  }

  partition(groups: ReadonlyMap<string, number>): void {
    this.#groups = new Map(groups);
  }

  cut(from: string, to: string): void {
    this.#cut.add(`${from}>${to}`);
  }

  heal(): void {
    this.#groups.clear();
    this.#cut.clear();
    this.lossRate = 0;
  }

  /** Returns a transport for the server at `address`. It replaces any earlier transport at that address. */
  transport(address: string): RaftTransport {
    let mine: Handler | undefined;
    return {
      call: (to, request, body) => this.#call(address, to.address, request, body),
      serve: (handler) => {
        mine = handler;
        this.#handlers.set(address, handler);
      },
      close: async () => {
        if (this.#handlers.get(address) === mine) this.#handlers.delete(address);
      },
    };
  }

  /** Makes the server at `address` stop responding. */
  drop(address: string): void {
    this.#handlers.delete(address);
  }

  async #call(from: string, to: string, request: RaftRequest, body?: SnapshotBody): Promise<RaftResponse> {
    const { random } = this.#options;
    const chunks: Uint8Array[] = [];
    if (body !== undefined) for await (const chunk of body.chunks) chunks.push(chunk);
    return await new Promise<RaftResponse>((resolve, reject) => {
      const timer = this.#options.clock.after(this.#options.timeoutMs, () => reject(timeoutError));
      const deliver = (delayFactor: number): void =>
        this.#travel(from, to, delayFactor, () => {
          const handler = this.#handlers.get(to);
          if (handler === undefined) return;
          const copy = body && { size: body.size, chunks: all(chunks) };
          handler(request, copy).then(
            (response) =>
              this.#travel(to, from, 1, () => {
                timer.cancel();
                if (response.error !== '') reject(new Error(response.error));
                else resolve(response.message);
              }),
            () => {},
          );
        });
      deliver(1);
      if (random.next() < this.duplicateRate) deliver(duplicateDelayFactor);
    });
  }

  /** Delivers one message after a random delay, unless it is lost. */
  #travel(from: string, to: string, delayFactor: number, arrive: () => void): void {
    const { clock, random, delayMs } = this.#options;
    const lost = random.next() < this.lossRate;
    clock.after(random.next() * delayMs * delayFactor, () => {
      if (!lost && this.#reaches(from, to)) arrive();
    });
  }

  #reaches(from: string, to: string): boolean {
    if (this.#cut.has(`${from}>${to}`)) return false;
    return (this.#groups.get(from) ?? 0) === (this.#groups.get(to) ?? 0);
  }
}

async function* all(chunks: readonly Uint8Array[]): AsyncGenerator<Uint8Array> {
  yield* chunks;
}
