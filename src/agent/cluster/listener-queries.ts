/**
 * Tells any agent of the datacenter what the container of a service listens on, for `doctor NAME`. Agents have no RPC
 * port, so the question is a Serf query that only the service's node answers.
 */
import { decodeShape, encodeShape, record, shapes, text } from '../../codec/index.ts';
import type { QueryEvent, Serf } from '../../gossip/index.ts';
import type { Clock, DockerEngine } from '../../interfaces/index.ts';
import {
  type Listener,
  type ListeningSockets,
  messageOf,
  readServiceMeta,
  unreadSockets,
  withTimeout,
} from '../../lib/index.ts';
import type { NodeService } from '../../model/index.ts';
import { readListeningSockets } from '../../registrator/index.ts';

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
  readonly serviceOf: (id: string) => Pick<NodeService, 'Meta'> | undefined;
  readonly engines: readonly DockerEngine[];
  readonly clock: Clock;
}

export class ListenerQueries {
  readonly #options: ListenerQueriesOptions;
  readonly #reads = new Map<string, Promise<ListeningSockets>>();

  constructor(options: ListenerQueriesOptions) {
    this.#options = options;
  }

  async ask(node: string, serviceId: string): Promise<ListeningSockets> {
    try {
      const parameters = { nodes: [node], timeoutMs: queryTimeoutMs, relayFactor: 1, onResponse: () => query.close() };
      const query = this.#options.pool.query(queryName, Buffer.from(serviceId), parameters);
      await query.finished;
      const payload = query.responses.find(({ from }) => from === node)?.payload;
      if (payload !== undefined) return decodeShape(response, payload);
      return unreadSockets(`the agent on ${node} does not respond to the question, which Consul and 0.4.0 ignore`);
    } catch (error) {
      return unreadSockets(messageOf(error));
    }
  }

  receive(query: QueryEvent): void {
    if (query.name !== queryName) return;
    this.#sharedRead(Buffer.from(query.payload).toString())
      .then((it) => query.respond(encodeShape(response, { ...it, error: it.error.slice(0, errorLengthMax) })))
      // The query has ended, and its sender reports that.
      .catch(() => undefined);
  }

  async #sharedRead(serviceId: string): Promise<ListeningSockets> {
    const { serviceOf, clock } = this.#options;
    const { container, containerPort } = readServiceMeta(serviceOf(serviceId)?.Meta);
    // Whoever may register a service also chooses its metadata.
    if (container === undefined || !/^\w[\w.-]*$/.test(container)) return unreadSockets('it is not a container');
    if (!this.#reads.has(serviceId)) {
      if (this.#reads.size >= readsMax) return unreadSockets('its agent is reading those of other containers');
      const timeout = (): Error => new Error('Docker did not respond in time');
      const read = withTimeout(clock, readTimeoutMs, timeout, undefined, (it) =>
        this.#read(container, containerPort, it),
      )
        .catch((error: unknown) => unreadSockets(messageOf(error)))
        .finally(() => clock.after(reuseMs, () => this.#reads.delete(serviceId)));
      this.#reads.set(serviceId, read);
    }
    return await this.#reads.get(serviceId)!;
  }

  async #read(container: string, port: number, signal: AbortSignal): Promise<ListeningSockets> {
    for (const engine of this.#options.engines) {
      const inspect = await engine.inspectContainer(container, signal).catch(() => undefined);
      if (inspect?.State?.Running === true) return await readListeningSockets(engine, inspect.Id, port, signal);
    }
    return unreadSockets('the container is not running, or Docker does not respond');
  }
}
