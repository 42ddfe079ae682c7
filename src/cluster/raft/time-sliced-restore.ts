/**
 * Splits a snapshot stream into small chunks and yields to the event loop between them, so that the server keeps
 * handling heartbeats. After a restore, all followers install the snapshot at the same time. If none of them responded
 * to heartbeats, the leader would step down.
 */
import { type Clock, sleep } from '../../base/interfaces/index.ts';

/** The number of bytes per time slice. Processing them takes a few ms, even before the code is JIT-compiled. */
const sliceBytes = 16 * 1024;

export async function* sliceSnapshotStream(
  chunks: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
  clock: Clock,
): AsyncGenerator<Uint8Array> {
  for await (const chunk of chunks) {
    for (let at = 0; at < chunk.length; at += sliceBytes) {
      yield chunk.subarray(at, at + sliceBytes);
      await sleep(clock, 0);
    }
  }
}
