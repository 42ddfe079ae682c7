/** Reads the kernel's socket tables of the network namespace that a process is in. */
import { createReadStream } from 'node:fs';
import type { SocketTableQuery } from '../../base/interfaces/index.ts';
import { ConcurrencyLimiter } from '../../base/lib/index.ts';

/**
 * The kernel searches the connections of all namespaces for each TCP table, which takes milliseconds. The reads run one
 * at a time, so that they leave the other threads of the pool to the disk and to name lookups.
 */
const limiter = new ConcurrencyLimiter(1);

/**
 * Resolves to undefined unless all tables could be read.
 * @param processPath The process's directory in a proc file system.
 */
export function readProcessSocketTables(
  processPath: string,
  query: SocketTableQuery,
  signal: AbortSignal,
): Promise<readonly string[] | undefined> {
  const read = (name: string): Promise<string> =>
    limiter.run(() => readTable(`${processPath}/net/${name}`, query, signal));
  return Promise.all(query.names.map(read)).catch(() => undefined);
}

export const readOwnSocketTables = (
  query: SocketTableQuery,
  signal: AbortSignal,
): Promise<readonly string[] | undefined> => readProcessSocketTables('/proc/self', query, signal);

async function readTable(path: string, { bytesMax, until }: SocketTableQuery, signal: AbortSignal): Promise<string> {
  signal.throwIfAborted();
  let table = '';
  try {
    const chunks: AsyncIterable<string> = createReadStream(path, { encoding: 'latin1', end: bytesMax - 1, signal });
    for await (const chunk of chunks) {
      table += chunk;
      if (path.includes('/net/tcp') && until?.test(chunk) === true) break;
    }
  } catch (error) {
    // A kernel without IPv6 lacks those tables.
    if (!path.endsWith('6') || (error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
  }
  return table;
}
