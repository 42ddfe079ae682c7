/** Handles `KVS.*`, the key/value store. */
import { type ByteString, runSliced } from '../../../base/lib/index.ts';
import { CallError, type DirEntry, kvOps, type QueryOptions } from '../../../base/model/index.ts';
import { listKeyNames } from '../../state/index.ts';
import { type EndpointDependencies, type Handlers, queryMeta, timed } from '../endpoint-context.ts';

const applySample: readonly string[] = ['kvs', 'apply'];

export function kvsHandlers(
  endpoint: EndpointDependencies,
): Handlers<'KVS.Apply' | 'KVS.Get' | 'KVS.List' | 'KVS.ListKeys'> {
  const { store, queries, log, lockDelays, clock } = endpoint;
  const list = (options: QueryOptions, prefix: ByteString, signal: AbortSignal | undefined) =>
    queries.run(
      options,
      (watch) => {
        const { index, result } = store.kvList(prefix, watch);
        return { ...queryMeta(endpoint, index), Entries: result };
      },
      signal,
      { read: 'keys', name: prefix },
    );
  return {
    'KVS.Apply': async (request) => {
      if (!(kvOps as readonly string[]).includes(request.Op)) {
        throw new CallError(`Invalid KVS operation '${request.Op as string}'`);
      }
      if (request.DirEnt.Key === '' && request.Op !== 'delete-tree') throw new CallError('Must provide key');
      if (request.Op === 'lock' && lockDelays.isDelayed(request.DirEnt.Key)) return false;
      return await timed(endpoint, applySample, async () => (await log.propose({ type: 'KVS', request })) ?? false);
    },
    'KVS.Get': (request, signal) =>
      queries.run(
        request,
        (watch) => {
          const { index, result } = store.kvGet(request.Key, watch);
          return { ...queryMeta(endpoint, index), Entries: result };
        },
        signal,
      ),
    'KVS.List': (request, signal) => list(request, request.Key, signal),
    'KVS.ListKeys': async (request, signal) => {
      const { Entries, ...meta } = await list(request, request.Prefix, signal);
      if (Entries === null) return { ...meta, Keys: null };
      const names = listKeyNames(keysOf(Entries), request.Prefix, request.Seperator ?? '');
      return { ...meta, Keys: await runSliced(clock, names) };
    },
  };
}

/** Yields the key of each entry, without building an array of all keys. */
function* keysOf(entries: readonly DirEntry[]): Generator<ByteString, void> {
  for (const { Key } of entries) yield Key;
}
