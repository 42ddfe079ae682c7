/**
 * Coalesces identical concurrent reads. A limited number of identical requests may be in flight. Further callers wait
 * and share the next request, which starts after their call, so the response is at least as fresh as that of a request
 * of their own.
 */
import {
  type AnyCallReply,
  type AnyCallRequest,
  type ServersCaller,
  type ServersCallName,
  waits,
} from '../rpc/index.ts';

/**
 * The maximum number of identical requests in flight. Allowing two keeps a second client from being delayed by the
 * first.
 */
const alikeMax = 2;

/** The reads that API clients repeat frequently. Their responses depend only on the request. */
const sharedCalls: ReadonlySet<ServersCallName> = new Set<ServersCallName>([
  'Catalog.ListNodes',
  'Catalog.ListServices',
  'Catalog.NodeServiceList',
  'Catalog.NodeServices',
  'Catalog.ServiceNodes',
  'Health.ChecksInState',
  'Health.NodeChecks',
  'Health.ServiceChecks',
  'Health.ServiceNodes',
  'KVS.Get',
  'KVS.List',
  'KVS.ListKeys',
]);

type Ask = (signal: AbortSignal | undefined) => Promise<unknown>;

interface Alike {
  underWay: number;
  next: Group | undefined;
}

/** The callers that are waiting for the next request. */
class Group {
  readonly #members = new Set<Member>();
  readonly #abort = new AbortController();

  get isEmpty(): boolean {
    return this.#members.size === 0;
  }

  join(signal: AbortSignal | undefined): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const leave = (): void => {
        this.#members.delete(member);
        reject(signal?.reason as Error);
        if (this.isEmpty) this.#abort.abort(signal?.reason);
      };
      const settle = (then: () => void): void => {
        signal?.removeEventListener('abort', leave);
        then();
      };
      const member: Member = {
        resolve: (reply) => settle(() => resolve(reply)),
        reject: (error) => settle(() => reject(error)),
      };
      this.#members.add(member);
      signal?.addEventListener('abort', leave, { once: true });
    });
  }

  async ask(ask: Ask): Promise<void> {
    try {
      const reply = await ask(this.#abort.signal);
      for (const member of this.#members) member.resolve(reply);
    } catch (error) {
      for (const member of this.#members) member.reject(error as Error);
    }
  }
}

interface Member {
  resolve(reply: unknown): void;
  reject(error: Error): void;
}

export class SharedReads {
  readonly #caller: ServersCaller;
  readonly #alike = new Map<string, Alike>();

  constructor(caller: ServersCaller) {
    this.#caller = caller;
  }

  readonly call: ServersCaller['call'] = <M extends ServersCallName>(
    method: M,
    request: AnyCallRequest<M>,
    signal?: AbortSignal,
  ): Promise<AnyCallReply<M>> => {
    if (!sharedCalls.has(method) || waits(request) || signal?.aborted === true) {
      return this.#caller.call(method, request, signal);
    }
    const key = `${method} ${JSON.stringify(request)}`;
    const alike = this.#alike.get(key) ?? { underWay: 0, next: undefined };
    if (alike.underWay === 0) this.#alike.set(key, alike);
    if (alike.underWay >= alikeMax) return (alike.next ??= new Group()).join(signal) as Promise<AnyCallReply<M>>;
    const ask: Ask = (by) => this.#caller.call(method, request, by);
    alike.underWay++;
    return ask(signal).finally(() => this.#ended(key, alike, ask)) as Promise<AnyCallReply<M>>;
  };

  #ended(key: string, alike: Alike, ask: Ask): void {
    const { next } = alike;
    alike.next = undefined;
    if (next !== undefined && !next.isEmpty) {
      void next.ask(ask).then(() => this.#ended(key, alike, ask));
      return;
    }
    alike.underWay--;
    if (alike.underWay === 0) this.#alike.delete(key);
  }
}
