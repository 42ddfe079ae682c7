/** Implements {@link ProcessMemory} for this Node.js process. */
import { getHeapStatistics } from 'node:v8';
import { measureMemory } from 'node:vm';
import type { MemoryUsage, ProcessMemory } from '../../base/interfaces/index.ts';
import { anonymousBytes, availableBytes, heapBytesFor, heapLimitBytes } from './memory-limits.ts';

/** The share of a heap that live data may fill. V8 needs the rest for new objects and to compact the heap. */
const usableShare = 0.9;
/** The share of the available memory above which the kernel may end the process, because it needs some of it too. */
const exhaustedShare = 0.92;

export class NodeProcessMemory implements ProcessMemory {
  readonly #heapLimitBytes = heapLimitBytes();
  readonly #availableBytes = availableBytes();
  #bufferBytes = 0;

  usage(): readonly MemoryUsage[] {
    const heapBytes = getHeapStatistics().used_heap_size;
    try {
      // V8's own count of external memory includes freed buffers until the collection after the one that freed them.
      this.#bufferBytes = process.memoryUsage().arrayBuffers;
    } catch {
      // The call opens a file in /proc, which fails when no file descriptor is left. The last value is used then.
    }
    return [
      {
        kind: 'total',
        usedBytes: heapBytes + this.#bufferBytes,
        usableBytes: heapBytesFor(this.#availableBytes) * usableShare,
        configuredBytes: this.#availableBytes,
      },
      {
        kind: 'heap',
        usedBytes: heapBytes,
        usableBytes: this.#heapLimitBytes * usableShare,
        configuredBytes: this.#heapLimitBytes,
      },
    ];
  }

  isExhausted(): boolean {
    return (anonymousBytes() ?? 0) > this.#availableBytes * exhaustedShare;
  }

  /**
   * `measureMemory` is the only function that starts an incremental collection. The others stop the process for about a
   * second per gigabyte, which would cost a leader its lease.
   */
  async collectGarbage(): Promise<void> {
    await withoutWarnings(() => measureMemory({ execution: 'eager' }));
  }
}

/** Keeps the notice that a function is experimental out of the agent's output. */
function withoutWarnings<T>(call: () => T): T {
  // oxlint-disable-next-line unbound-method -- the function is only put back
  const { emitWarning } = process;
  process.emitWarning = () => undefined;
  try {
    return call();
  } finally {
    process.emitWarning = emitWarning;
  }
}
