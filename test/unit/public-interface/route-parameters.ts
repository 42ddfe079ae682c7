// Finds the query parameters of each route by sending requests and recording which names the server looks up.
import { Readable } from 'node:stream';
import { vi } from 'vitest';
import { QueryString } from '../../../src/http/query-string.ts';
import { callShapes } from '../../../src/base/model/wire/index.ts';
import { start, stopAll } from '../http/harness.ts';

/** Every parameter accepts one of these values, so that the handler goes on to read the other parameters. */
const values = ['1', '1s', 'a:b'];

/**
 * Returns the names that each route reads.
 * @param routes each as a method and a path pattern, such as `GET /v1/kv/`.
 */
export async function parametersOf(routes: readonly string[]): Promise<ReadonlyMap<string, readonly string[]>> {
  const replies = Object.fromEntries(Object.entries(callShapes).map(([name, { reply }]) => [name, () => reply.zero]));
  const snapshots = { save: async () => ({ meta: {}, archive: Readable.from([]) }), restore: async () => undefined };
  const { send, clock } = await start(replies, {}, {}, [], snapshots as never);
  const spies = (['has', 'bytes', 'all'] as const).map((method) => vi.spyOn(QueryString.prototype, method));

  async function namesReadBy(method: string, url: string): Promise<string[]> {
    for (const spy of spies) spy.mockClear();
    const stop = new AbortController();
    const response = send(method, url, { body: method === 'GET' ? '' : '{}', signal: stop.signal }).catch(() => {});
    // Blocking queries and streams do not respond by themselves.
    await Promise.race([response, clock.advance(1).then(() => clock.advance(1))]);
    stop.abort();
    return spies.flatMap((spy) => spy.mock.calls.map(([name]) => name));
  }

  try {
    const found = new Map<string, string[]>();
    for (const route of routes) {
      const [method = '', pattern = ''] = route.split(' ');
      const path = pattern.endsWith('/') ? `${pattern}a` : pattern;
      const names = new Set(await namesReadBy(method, path));
      // Some parameters are read only if another one is set, such as `separator` with `keys`. The loop also visits the
      // names that it adds.
      for (const name of names) {
        for (const value of values) {
          for (const other of await namesReadBy(method, `${path}?${name}=${value}`)) names.add(other);
        }
      }
      found.set(route, [...names]);
    }
    return found;
  } finally {
    for (const spy of spies) spy.mockRestore();
    await stopAll();
  }
}
