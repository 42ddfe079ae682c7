// Carries RPC calls between simulated processes. They behave as on a TCP connection: a dead server refuses or closes it,
// and a frozen server or a cut link delays the data without an error.
import { decodeShape, encodeShape, type Shape } from '../../../src/base/codec/index.ts';
import type { Clock, Random } from '../../../src/base/interfaces/index.ts';
import { callTimeoutMs } from '../../../src/cluster/rpc/client.ts';
import { type CallServer, type CallServerOptions, RpcError, serverMethods } from '../../../src/cluster/rpc/index.ts';
import type { Server } from '../../../src/cluster/server/index.ts';
import type { ProcessClock } from './process-clock.ts';

/** The maximum one-way delay, in ms. */
const delayMs = 5;
/** The time after which the keepalive of a connection notices that the other side does not respond, in ms. */
const keepaliveFailureMs = 40_000;

export interface Peer {
  readonly address: string;
  readonly clock: ProcessClock;
}

type Listener = Peer & { readonly handler: Server['rpc']['handler'] };

interface OpenCall {
  readonly from: Peer;
  readonly to: string;
  /** The process that has accepted the call. */
  listener: Listener | undefined;
  /** Since when the link has been cut or the server frozen, in ms. */
  silentSinceMs: number | undefined;
  readonly fail: (error: Error) => void;
}

// The errors are shared, because creating one costs more than a simulated call.
const refused = new RpcError('connect', 'connect: connection refused');
const lost = new RpcError('lost', 'EOF');
const timedOut = new RpcError('timeout', 'i/o deadline reached');
const aborted = new RpcError('aborted', 'aborted');

export class RpcNetwork {
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #encodes: boolean;
  readonly #listeners = new Map<string, Listener>();
  readonly #open = new Set<OpenCall>();
  readonly #cut = new Set<string>();
  /** The messages that wait for a cut link. */
  #blocked: (() => void)[] = [];

  /** @param encodes whether messages are encoded. Without that, they are shared, which saves a fifth of the CPU time. */
  constructor(clock: Clock, random: Random, encodes: boolean) {
    this.#encodes = encodes;
    this.#clock = clock;
    this.#random = random;
    this.#checkConnections();
  }

  listen(listener: Listener): void {
    this.#listeners.set(listener.address, listener);
  }

  /** Closes the connections of a process that has been killed. */
  drop({ address, clock }: Peer): void {
    this.#listeners.delete(address);
    for (const call of this.#open) {
      if (call.from.clock === clock) call.fail(lost);
      else if (call.listener?.clock === clock) this.#send(address, call.from.address, () => call.fail(lost));
    }
  }

  /** Closes the connection from a process to a server. */
  close(from: Peer, to: string): void {
    for (const call of this.#open) if (call.from.clock === from.clock && call.to === to) call.fail(lost);
  }

  cut(a: string, b: string): void {
    this.#cut.add(`${a}>${b}`).add(`${b}>${a}`);
  }

  heal(): void {
    this.#cut.clear();
    for (const retransmit of this.#blocked.splice(0)) retransmit();
  }

  connects(a: string, b: string): boolean {
    return this.#cut.size === 0 || !this.#cut.has(`${a}>${b}`);
  }

  /** Returns the function with which a process calls servers. */
  callerOf(from: Peer): CallServer {
    const call = (to: { address: string }, method: Method, request: unknown, options: CallServerOptions = {}) =>
      new Promise((resolve, reject) => this.#call(from, to.address, { method, request, ...options, resolve, reject }));
    return call as CallServer;
  }

  #call(from: Peer, to: string, { method, request, signal, timeoutMs, resolve, reject }: CallDetails): void {
    if (signal?.aborted === true) return reject(aborted);
    const shapes = serverMethods[method] as { request: Shape<unknown, unknown>; reply: Shape<unknown, unknown> };
    const received = this.#copy(shapes.request, request);
    const onServer = new AbortController();
    const settle = (outcome: () => void): void => {
      if (!this.#open.delete(call)) return;
      timer.cancel();
      signal?.removeEventListener('abort', onAbort);
      from.clock.run(outcome);
    };
    const fail = (error: Error): void => {
      settle(() => reject(error));
      call.listener?.clock.run(() => onServer.abort(error));
    };
    const onAbort = (): void => fail(aborted);
    const call: OpenCall = { from, to, listener: undefined, silentSinceMs: undefined, fail };
    const timer = from.clock.after(timeoutMs ?? callTimeoutMs(request), () => fail(timedOut));
    signal?.addEventListener('abort', onAbort);
    this.#open.add(call);
    const respond = (outcome: () => void): void => this.#send(to, from.address, () => settle(outcome));
    this.#send(from.address, to, () => {
      if (!this.#open.has(call)) return;
      const listener = (call.listener = this.#listeners.get(to));
      if (listener === undefined) return respond(() => reject(refused));
      const context = { remote: { address: from.address, port: 1 }, signal: onServer.signal };
      listener.clock.run(() =>
        listener.handler(method, received, context).then(
          (reply) => {
            const copy = this.#copy(shapes.reply, reply);
            listener.clock.run(() => respond(() => resolve(copy)));
          },
          ({ message }: Error) => {
            if (this.#open.has(call)) listener.clock.run(() => respond(() => reject(new RpcError('server', message))));
          },
        ),
      );
    });
  }

  #copy(shape: Shape<unknown, unknown>, message: unknown): unknown {
    return this.#encodes ? decodeShape(shape, encodeShape(shape, message)) : message;
  }

  #send(from: string, to: string, arrive: () => void): void {
    this.#clock.after(this.#random.next() * delayMs, () => {
      if (this.connects(from, to)) arrive();
      else this.#blocked.push(() => this.#send(from, to, arrive));
    });
  }

  #checkConnections(): void {
    const nowMs = this.#clock.monotonicMs();
    for (const call of this.#open) {
      const isSilent = !this.connects(call.from.address, call.to) || call.listener?.clock.isRunning === false;
      call.silentSinceMs = isSilent ? (call.silentSinceMs ?? nowMs) : undefined;
      if (nowMs - (call.silentSinceMs ?? nowMs) >= keepaliveFailureMs) call.fail(lost);
    }
    this.#clock.after(keepaliveFailureMs / 10, () => this.#checkConnections());
  }
}

type Method = keyof typeof serverMethods;

interface CallDetails extends Pick<CallServerOptions, 'signal' | 'timeoutMs'> {
  readonly method: Method;
  readonly request: unknown;
  readonly resolve: (reply: unknown) => void;
  readonly reject: (error: Error) => void;
}
