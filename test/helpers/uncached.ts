// Returns a cache that stores nothing. Every read is a miss and is forwarded to `caller`.
import type { CachedCaller, NamedCaller } from '../../src/base/model/index.ts';

export function uncached(caller: NamedCaller): CachedCaller {
  return {
    read: async (method, request, _control, signal) => ({
      reply: await caller.call(method, request, signal),
      hit: false,
      ageMs: 0,
    }),
  };
}
