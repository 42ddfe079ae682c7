/**
 * The requests of one connection, one after the other. A client may send many without waiting for answers, and Node
 * would start them all at once; blocking queries would pile up without bound. The peer serves them in turn, and so here
 * the next one starts when the answer before it is complete. Holding up the connection instead would be neater, but
 * Node reads on after every request whatever one tells it; so there is a limit to how many may wait.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';

type Serve = (incoming: IncomingMessage, response: ServerResponse) => void;
type Waiting = (readonly [IncomingMessage, ServerResponse])[];

/** Requests that wait on one connection; a client that sends more has it closed. */
export const pipelinedMax = 128;

export class Pipelining {
  readonly #serve: Serve;
  /** The response begun last on each connection. */
  readonly #last = new WeakMap<Duplex, ServerResponse>();
  /** The latest one that its client had not taken when the next was begun. */
  readonly #unsent = new WeakMap<Duplex, ServerResponse>();
  readonly #waiting = new WeakMap<Duplex, Waiting>();

  constructor(serve: Serve) {
    this.#serve = serve;
  }

  take(incoming: IncomingMessage, response: ServerResponse): void {
    const { socket } = incoming;
    const waiting = this.#waiting.get(socket);
    if (waiting !== undefined) {
      if (waiting.length < pipelinedMax) waiting.push([incoming, response]);
      else socket.destroy();
      return;
    }
    const last = this.#last.get(socket);
    // Behind an answer that closes the connection nobody is served: the client would not hear what became of it.
    if (last?.shouldKeepAlive === false) return;
    if (last === undefined || last.writableEnded || last.destroyed) this.#start(socket, incoming, response);
    else {
      this.#waiting.set(socket, [[incoming, response]]);
      last.once('close', () => this.#next(socket));
    }
  }

  /**
   * Calls back when every whole request that came before is answered; one that is not whole never begins. Never when the
   * last of these answers closes the connection.
   */
  whenAnswered(socket: Duplex, callback: () => void): void {
    const waiting = this.#waiting.get(socket)?.map(([, response]) => response) ?? [];
    const before = [this.#unsent.get(socket), this.#last.get(socket), ...waiting];
    const last = before.findLast((response) => response?.req.complete === true);
    const goOn = (): void => {
      if (last === undefined || last.shouldKeepAlive) callback();
    };
    // One that is ended may still wait for the client to take those before it.
    if (last === undefined || last.writableFinished || last.destroyed) goOn();
    // Before Node.js sees it, which closes a connection whose client has nothing more to say.
    else last.prependOnceListener('finish', goOn);
  }

  /** Whether the request that came last is not whole. */
  isWithinRequest(socket: Duplex): boolean {
    const last = this.#waiting.get(socket)?.at(-1)?.[1] ?? this.#last.get(socket);
    return last !== undefined && !last.destroyed && !last.req.complete;
  }

  #next(socket: Socket): void {
    const [next, ...others] = this.#waiting.get(socket) ?? [];
    this.#waiting.delete(socket);
    if (next === undefined || socket.destroyed || this.#last.get(socket)?.shouldKeepAlive === false) return;
    const [incoming, response] = next;
    if (others.length > 0) {
      this.#waiting.set(socket, others);
      response.once('close', () => this.#next(socket));
    }
    this.#start(socket, incoming, response);
  }

  #start(socket: Socket, incoming: IncomingMessage, response: ServerResponse): void {
    const before = this.#last.get(socket);
    if (before?.destroyed === false) this.#unsent.set(socket, before);
    this.#last.set(socket, response);
    this.#serve(incoming, response);
  }
}
