/** Sends a call so that a server that stops responding is noticed, and so that a read does not keep waiting for it. */
import type { Clock } from '../../base/interfaces/index.ts';
import { isBlockingRequest } from '../rpc/index.ts';
import { HedgedReads, slowCallMs } from './hedged-reads.ts';
import type { ServerHealth } from './server-health.ts';
import type { ServerStatus } from './server-status.ts';

interface Call<R> {
  readonly request: unknown;
  /** Whether the call may be sent more than once. */
  readonly isRepeatable: boolean;
  readonly signal: AbortSignal | undefined;
  /** Makes one attempt. It must reject with the signal's reason if the signal is aborted. */
  readonly attempt: (to: ServerStatus, signal: AbortSignal | undefined) => Promise<R>;
}

export class CallSender {
  readonly #clock: Clock;
  readonly #hedgedReads: HedgedReads;

  constructor(clock: Clock, health: ServerHealth) {
    this.#clock = clock;
    this.#hedgedReads = new HedgedReads(clock, health);
  }

  /** @param tried the servers that have received the call. The method adds those that it uses. */
  send<R>(to: ServerStatus, tried: Set<string>, { request, isRepeatable, signal, attempt }: Call<R>): Promise<R> {
    tried.add(to.server.name);
    if (!isRepeatable) {
      // A write is never sent twice, so a slow write only triggers a probe.
      const slow = this.#clock.after(slowCallMs, () => void to.check());
      return attempt(to, signal).finally(() => slow.cancel());
    }
    if (isBlockingRequest(request)) return to.runMovable(signal, (either) => attempt(to, either));
    return this.#hedgedReads.run(to, tried, (status) => attempt(status, signal));
  }
}
