/**
 * Limits a client agent's RPC rate with a token bucket that holds `rpcMaxBurst` tokens and refills at `rpcRate` per
 * second. Each attempt takes one token and fails immediately if there is none.
 */
import type { Clock } from '../../base/interfaces/index.ts';

/** The RPC rate settings from the `limits` configuration. A reload may change them. */
export interface RpcLimits {
  /** Calls per second. A non-positive or infinite value disables the limit. */
  readonly rpcRate: number;
  /** The bucket size. */
  readonly rpcMaxBurst: number;
}

export class RateLimit {
  readonly #clock: Clock;
  readonly #limits: () => RpcLimits;
  /** The tokens in the bucket at `#updatedMs`. The bucket starts full. */
  #tokens = Infinity;
  #updatedMs = 0;

  constructor(clock: Clock, limits: () => RpcLimits) {
    this.#clock = clock;
    this.#limits = limits;
  }

  /** Takes a token. @returns false when there is none. */
  take(): boolean {
    const { rpcRate, rpcMaxBurst } = this.#limits();
    if (!(rpcRate > 0) || rpcRate === Infinity) return true;
    const nowMs = this.#clock.monotonicMs();
    this.#tokens = Math.min(rpcMaxBurst, this.#tokens + ((nowMs - this.#updatedMs) * rpcRate) / 1000);
    this.#updatedMs = nowMs;
    if (this.#tokens < 1) return false;
    this.#tokens--;
    return true;
  }
}
