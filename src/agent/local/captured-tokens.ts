/**
 * Earlier versions, like Consul, stored the default token with a registration that came without a token. Their files do
 * not tell such a token from an explicit one, so after a rotation the registration could never be synced again.
 */
import { CallError, type NamedCaller } from '../../model/index.ts';

export class CapturedTokens {
  readonly #defaultToken: () => string;
  /** Stored tokens that may be former default tokens. */
  readonly #candidates = new Set<string>();

  constructor(defaultToken: () => string) {
    this.#defaultToken = defaultToken;
  }

  /** The token for a registration from such a file: "" if it is the default token, so that it follows a rotation. */
  restore(stored: string): string {
    if (stored === this.#defaultToken()) return '';
    this.#candidates.add(stored);
    return stored;
  }

  /**
   * Repeats a call with the default token if the servers no longer know such a stored token. This grants nothing new:
   * every client of the agent can register with the default token.
   */
  withFallback(caller: NamedCaller): NamedCaller {
    return {
      call: async (method, request, signal) => {
        try {
          return await caller.call(method, request, signal);
        } catch (error) {
          const isUnknown = error instanceof CallError && error.message.includes('ACL not found');
          if (!isUnknown || !('Token' in request) || !this.#candidates.has(request.Token ?? '')) throw error;
          return await caller.call(method, { ...request, Token: this.#defaultToken() }, signal);
        }
      },
    };
  }
}
