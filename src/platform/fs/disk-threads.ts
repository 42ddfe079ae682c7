/**
 * Limits the file operations that write to the data directory or the log file. Node.js runs file operations, name
 * resolution, compression and cryptography on one small pool of threads. Without the limit, a hung disk would occupy
 * all of them, and health checks and compressed responses would wait too.
 */
import { ConcurrencyLimiter } from '../../base/lib/index.ts';

/** The number of threads that may wait for a disk. One thread of the pool stays free. */
const diskThreadsMax = 3;

const limiter = new ConcurrencyLimiter(diskThreadsMax);

/** Runs `operation` when a thread is free. It must make one file system call at a time, and must not call `onDisk`. */
export function onDisk<T>(operation: () => Promise<T>): Promise<T> {
  return limiter.run(operation);
}
