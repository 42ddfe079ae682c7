/**
 * Keeps Docker from publishing a container on a cluster port, by listening on it. The listeners use only the loopback
 * address, so that the port refuses connections on all other addresses unless the table translates them.
 */
import type { StreamListener, StreamNetwork } from '../../base/interfaces/index.ts';

export class PortReservations {
  readonly #network: Pick<StreamNetwork, 'listen'>;
  readonly #listeners = new Map<number, Promise<StreamListener | undefined>>();

  constructor(network: Pick<StreamNetwork, 'listen'>) {
    this.#network = network;
  }

  /** Returns false if the port cannot be bound, for example because an outgoing connection uses it. */
  async reserve(port: number): Promise<boolean> {
    const listening =
      this.#listeners.get(port) ??
      this.#network.listen({ address: '127.0.0.1', port }, (stream) => stream.destroy()).catch(() => undefined);
    this.#listeners.set(port, listening);
    if ((await listening) !== undefined) return true;
    if (this.#listeners.get(port) === listening) this.#listeners.delete(port);
    return false;
  }

  /** Reserves exactly these ports, as far as they can be bound. */
  async replace(ports: ReadonlySet<number>): Promise<void> {
    const closing = [...this.#listeners].filter(([port]) => !ports.has(port));
    for (const [port] of closing) this.#listeners.delete(port);
    await Promise.all([
      ...closing.map(async ([, listening]) => (await listening)?.close()),
      ...[...ports].filter((port) => !this.#listeners.has(port)).map((port) => this.reserve(port)),
    ]);
  }
}
