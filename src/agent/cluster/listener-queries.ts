/**
 * Tells any agent of the datacenter what the container of a service listens on, for `doctor NAME`. Agents have no RPC
 * port, so the question is a Serf query that only the service's node answers. A query has no token. It can therefore name
 * only a service that this agent has registered from a container, and it chooses neither the container nor the command.
 */
import { decodeShape, encodeShape, record, shapes, text } from '../../base/codec/index.ts';
import type { QueryEvent, Serf } from '../../cluster/gossip/index.ts';
import type { Clock } from '../../base/interfaces/index.ts';
import { type Listener, type ListeningSockets, messageOf, unreadSockets, withTimeout } from '../../base/lib/index.ts';
import type { Registrator } from '../../host/registrator/index.ts';

const queryName = 'portolan:listeners';
/** The time limit for reading the sockets, in ms. A busy engine needs seconds to start a container. */
const readTimeoutMs = 10_000;
/** The time limit of the query, in ms. It adds the time that gossip needs to reach the node. */
const queryTimeoutMs = readTimeoutMs + 2_000;
/** A result is reused for this long, in ms. With {@link readsMax}, it limits the load that members can put on Docker. */
const reuseMs = 2_000;
/** The maximum number of results that are being read or reused. */
const readsMax = 4;
/** The maximum length of an error, in characters. A response must fit into one gossip packet. */
const errorLengthMax = 250;

const response = record<ListeningSockets>({
  listeners: shapes.fullList(
    record<Listener>({ address: shapes.str, port: shapes.uint, protocol: text<Listener['protocol']>() }),
  ),
  error: shapes.str,
});

interface ListenerQueriesOptions {
  readonly pool: Pick<Serf, 'query'>;
  readonly nodeName: string;
  /** It is false if ACLs are enabled and gossip needs no key, because anyone could then bypass the ACLs. */
  readonly trustsMembers: boolean;
  readonly registrators: readonly Pick<Registrator, 'readListeners'>[];
  readonly clock: Clock;
}

export class ListenerQueries {
  readonly #options: ListenerQueriesOptions;
  readonly #reads = new Map<string, Promise<ListeningSockets>>();

  constructor(options: ListenerQueriesOptions) {
    this.#options = options;
  }

  async ask(node: string, serviceId: string): Promise<ListeningSockets> {
    if (node === this.#options.nodeName) return await this.#sharedRead(serviceId);
    try {
      const parameters = { nodes: [node], timeoutMs: queryTimeoutMs, relayFactor: 1, onResponse: () => query.close() };
      const query = this.#options.pool.query(queryName, Buffer.from(serviceId), parameters);
      await query.finished;
      const payload = query.responses.find(({ from }) => from === node)?.payload;
      if (payload !== undefined) return decodeShape(response, payload);
      return unreadSockets(`the agent on ${node} does not respond to the question, as earlier versions never do`);
    } catch (error) {
      return unreadSockets(messageOf(error));
    }
  }

  receive(query: QueryEvent): void {
    if (query.name !== queryName) return;
    const result = this.#options.trustsMembers
      ? this.#sharedRead(Buffer.from(query.payload).toString())
      : Promise.resolve(unreadSockets('its agent has ACLs, and tells other hosts only through encrypted gossip'));
    result
      .then((it) => query.respond(encodeShape(response, { ...it, error: it.error.slice(0, errorLengthMax) })))
      // The query has ended, and its sender reports that.
      .catch(() => undefined);
  }

  async #sharedRead(serviceId: string): Promise<ListeningSockets> {
    const { clock } = this.#options;
    if (!this.#reads.has(serviceId)) {
      if (this.#reads.size >= readsMax) return unreadSockets('its agent is reading those of other containers');
      const timeout = (): Error => new Error('Docker did not respond in time');
      const read = withTimeout(clock, readTimeoutMs, timeout, undefined, (signal) => this.#read(serviceId, signal))
        .catch((error: unknown) => unreadSockets(messageOf(error)))
        .finally(() => clock.after(reuseMs, () => this.#reads.delete(serviceId)));
      this.#reads.set(serviceId, read);
    }
    return await this.#reads.get(serviceId)!;
  }

  async #read(serviceId: string, signal: AbortSignal): Promise<ListeningSockets> {
    for (const registrator of this.#options.registrators) {
      const sockets = await registrator.readListeners(serviceId, signal);
      if (sockets !== undefined) return sockets;
    }
    return unreadSockets('its agent has not registered it from a running container');
  }
}
