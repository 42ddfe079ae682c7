/** Measures the memory that this process keeps alive. */
import { setImmediate } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc') as () => void;

async function usedBytes(): Promise<number> {
  // The target of a weak reference is kept until the end of the current turn of the event loop.
  await setImmediate();
  collect();
  collect();
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}

/** Returns the growth of the heap and of all buffers that `work` causes, in bytes. */
export async function bytesRetainedBy(work: () => unknown): Promise<number> {
  const before = await usedBytes();
  await work();
  return (await usedBytes()) - before;
}
