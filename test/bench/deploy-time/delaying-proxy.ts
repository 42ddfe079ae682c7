/** A TCP proxy for one host that delays all data, and counts the sequential round trips. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';

/** A Lamport clock: the longest chain of messages that has reached one end of the link. */
interface End {
  messages: number;
}

export class DelayingProxy {
  readonly #roundTripMs: number;
  readonly #client: End = { messages: 0 };
  readonly #server: End = { messages: 0 };

  constructor(roundTripMs: number) {
    this.#roundTripMs = roundTripMs;
  }

  /** It covers all connections. Parallel requests count once, unless a lack of CPU time makes them sequential. */
  get roundTrips(): number {
    return Math.ceil(Math.max(this.#client.messages, this.#server.messages) / 2);
  }

  /** @returns the port on loopback. */
  async listen(host: string, port: number): Promise<number> {
    const listener = createServer({ noDelay: true }, (client) => {
      client.on('error', () => client.destroy());
      // This delay stands for the handshake of TCP.
      setTimeout(() => {
        const server = connect({ host, port, noDelay: true });
        server.on('error', () => server.destroy());
        this.#forward(client, server, this.#client, this.#server);
        this.#forward(server, client, this.#server, this.#client);
      }, this.#roundTripMs);
    });
    await once(listener.listen(0, '127.0.0.1'), 'listening');
    return (listener.address() as AddressInfo).port;
  }

  #forward(from: Socket, to: Socket, sender: End, receiver: End): void {
    from.on('data', (data) => {
      const messages = sender.messages + 1;
      setTimeout(() => {
        receiver.messages = Math.max(receiver.messages, messages);
        to.write(data);
      }, this.#roundTripMs / 2);
    });
    from.on('close', () => setTimeout(() => to.end(), this.#roundTripMs / 2));
  }
}
