/**
 * Keeps persisted registrations working after the default token is rotated. If a registration had no token, Consul and
 * earlier Portolan versions saved it with the default token of that time. In the file, that token looks like an
 * explicit one. Without this class, such a registration could never be synced again after a rotation.
 */
import { aclNotFound, failedWith, type NamedCaller } from '../../base/model/index.ts';

export class PersistedDefaultTokens {
  readonly #defaultToken: () => string;
  /** Stored tokens that may be former default tokens. */
  readonly #candidates = new Set<string>();

  constructor(defaultToken: () => string) {
    this.#defaultToken = defaultToken;
  }

  /**
   * Returns the token that a persisted registration should use. If the stored token equals the default token, the
   * result is "", so that the registration follows later changes of the default token.
   */
  restore(stored: string): string {
    if (stored === this.#defaultToken()) return '';
    this.#candidates.add(stored);
    return stored;
  }

  /**
   * Wraps `caller` to handle tokens that were restored from disk but no longer exist. A call that fails for that reason
   * is retried with the default token. The retry grants no additional access, because every client of the agent can
   * already register with the default token.
   */
  withFallback(caller: NamedCaller): NamedCaller {
    return {
      call: async (method, request, signal) => {
        try {
          return await caller.call(method, request, signal);
        } catch (error) {
          const isUnknown = failedWith(error, aclNotFound);
          if (!isUnknown || !('Token' in request) || !this.#candidates.has(request.Token ?? '')) throw error;
          return await caller.call(method, { ...request, Token: this.#defaultToken() }, signal);
        }
      },
    };
  }
}
