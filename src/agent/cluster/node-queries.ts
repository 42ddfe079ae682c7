/**
 * Asks the agent of one node for something that only it can read, for `doctor NAME`. Agents have no RPC port, so the
 * question is a Serf query that only that node answers.
 */
import { decodeShape, encodeShape, type Shape } from '../../base/codec/index.ts';
import type { QueryEvent, Serf } from '../../cluster/gossip/index.ts';
import type { Clock } from '../../base/interfaces/index.ts';
import { diagnosisReuseMs, messageOf, withTimeout } from '../../base/lib/index.ts';

/** The time limit of a read, in ms. A busy engine needs seconds to start a container. */
const readTimeoutMs = 10_000;
/** The time limit of the query, in ms. It adds the time that gossip needs to reach the node. */
const queryTimeoutMs = readTimeoutMs + 2_000;
/** The maximum number of results that are being read or reused. It limits the load that members can cause. */
const readsMax = 4;
/** The maximum length of an error, in characters. A response must fit into one gossip packet. */
const errorLengthMax = 250;

interface Question<T> {
  readonly name: string;
  readonly response: Shape<T>;
  /** The errors for a read that takes too long, and for too many reads. */
  readonly errors: { readonly timeout: string; readonly busy: string };
  read(subject: string, signal: AbortSignal): Promise<T>;
  failure(error: string): T;
}

export interface NodeQueriesOptions {
  readonly pool: Pick<Serf, 'query'>;
  readonly nodeName: string;
  /** It is false if ACLs are enabled and gossip needs no key, because anyone could then bypass the ACLs. */
  readonly trustsMembers: boolean;
  readonly clock: Clock;
}

export class NodeQueries<T extends { readonly error: string }> {
  readonly #question: Question<T>;
  readonly #options: NodeQueriesOptions;
  readonly #reads = new Map<string, Promise<T>>();

  constructor(options: NodeQueriesOptions, question: Question<T>) {
    this.#question = question;
    this.#options = options;
  }

  async ask(node: string, subject: string): Promise<T> {
    if (node === this.#options.nodeName) return await this.#sharedRead(subject);
    try {
      const parameters = { nodes: [node], timeoutMs: queryTimeoutMs, relayFactor: 1, onResponse: () => query.close() };
      const query = this.#options.pool.query(this.#question.name, Buffer.from(subject), parameters);
      await query.finished;
      const payload = query.responses.find(({ from }) => from === node)?.payload;
      if (payload !== undefined) return decodeShape(this.#question.response, payload);
      return this.#question.failure(`the agent on ${node} does not respond to the question`);
    } catch (error) {
      return this.#question.failure(messageOf(error));
    }
  }

  receive(query: QueryEvent): void {
    if (query.name !== this.#question.name) return;
    const result = this.#options.trustsMembers
      ? this.#sharedRead(Buffer.from(query.payload).toString())
      : Promise.resolve(
          this.#question.failure('its agent has ACLs, and tells other hosts only through encrypted gossip'),
        );
    result
      .then((it) =>
        query.respond(encodeShape(this.#question.response, { ...it, error: it.error.slice(0, errorLengthMax) })),
      )
      // The query has ended, and its sender reports that.
      .catch(() => undefined);
  }

  async #sharedRead(subject: string): Promise<T> {
    const { clock } = this.#options;
    if (!this.#reads.has(subject)) {
      if (this.#reads.size >= readsMax) return this.#question.failure(this.#question.errors.busy);
      const timeout = (): Error => new Error(this.#question.errors.timeout);
      const read = withTimeout(clock, readTimeoutMs, timeout, undefined, (signal) =>
        this.#question.read(subject, signal),
      )
        .catch((error: unknown) => this.#question.failure(messageOf(error)))
        .finally(() => clock.after(diagnosisReuseMs, () => this.#reads.delete(subject)));
      this.#reads.set(subject, read);
    }
    return await this.#reads.get(subject)!;
  }
}
