/**
 * Implements the snapshot protocol, which uses a dedicated connection without net/rpc. The client sends a request map
 * and, for a restore, the archive, and then half-closes. The server sends a response map and, for a save, the archive.
 */
import {
  decodeShape,
  encodeShape,
  MsgpackStreamSplitter,
  type ShapeInput,
  type ShapeOf,
  shapes,
} from '../../base/codec/index.ts';
import type { Clock, SocketAddress, Logger, Stream } from '../../base/interfaces/index.ts';
import { messageOf } from '../../base/lib/index.ts';
import { RpcError } from './rpc-error.ts';
import { AsyncStreamIo } from './async-stream-io.ts';

const { bool, durationNs, index, int, str, struct } = shapes;

export const snapshotOps = { save: 0, restore: 1 } as const;

export const snapshotRequest = struct({ Datacenter: str, Token: str, AllowStale: bool, Op: int });
const snapshotReply = struct({
  Error: str,
  Index: index,
  LastContact: durationNs,
  KnownLeader: bool,
  ConsistencyLevel: str,
});

type SnapshotRequest = ShapeOf<typeof snapshotRequest>;
export type SnapshotReply = ShapeOf<typeof snapshotReply>;

/**
 * The maximum size of a request or response without its archive, in bytes. A typical message has a few hundred bytes,
 * or a few thousand if it contains a long error.
 */
const mapBytesMax = 64 * 1024;
/**
 * The default timeout from sending the last bytes to receiving the response, in ms. For a restore, it includes the
 * time to commit the snapshot.
 */
const snapshotTimeoutMsDefault = 600_000;

/** A snapshot archive as a sequence of chunks. */
export type Archive = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

/**
 * Saves or restores a snapshot on a server.
 * @param stream A connection that was opened for the snapshot protocol.
 * @param options.timeoutMs The timeout for the response. The archive has no time limit as long as it makes progress.
 * @returns The response and, for a save, the archive. The connection closes if the caller stops reading the archive.
 * @throws RpcError of kind `server`, `lost`, `timeout` or `aborted`. A `server` error contains the server's message.
 */
export async function requestSnapshot(
  stream: Stream,
  request: ShapeInput<typeof snapshotRequest>,
  options: {
    readonly clock: Clock;
    readonly archive?: Archive;
    readonly timeoutMs?: number;
    readonly signal?: AbortSignal;
  },
): Promise<{ readonly reply: SnapshotReply; readonly archive: AsyncIterable<Uint8Array> }> {
  const { clock, archive = [], timeoutMs = snapshotTimeoutMsDefault, signal } = options;
  const bytes = new AsyncStreamIo(stream, clock);
  let cancelError: RpcError | undefined;
  const cancel = (error: RpcError): void => {
    cancelError ??= error;
    bytes.destroy();
  };
  const onAbort = (): void => cancel(new RpcError('aborted', 'aborted'));
  let sentAtMs = clock.monotonicMs();
  const onTimer = (): void => {
    const remainingMs = sentAtMs + timeoutMs - clock.monotonicMs();
    if (remainingMs > 0) timer = clock.after(remainingMs, onTimer);
    else cancel(new RpcError('timeout', 'i/o deadline reached'));
  };
  let timer = clock.after(timeoutMs, onTimer);
  signal?.addEventListener('abort', onAbort, { once: true });
  if (signal?.aborted === true) onAbort();
  try {
    await bytes.write(encodeShape(snapshotRequest, request));
    // A server may reject the request before reading the archive. Its response then takes precedence over the write
    // error.
    const sent = sendArchive(bytes, archive, () => (sentAtMs = clock.monotonicMs())).catch(() => {});
    const reply = decodeShape(snapshotReply, await readMap(bytes, { noTimeout: true }));
    if (reply.Error !== '') throw new RpcError('server', reply.Error, { prefix: '' });
    await sent;
    return { reply, archive: bytes.restAndClose() };
  } catch (error) {
    bytes.destroy();
    if (cancelError !== undefined) throw cancelError;
    throw error instanceof RpcError ? error : new RpcError('lost', messageOf(error));
  } finally {
    timer.cancel();
    signal?.removeEventListener('abort', onAbort);
  }
}

/**
 * Handles a save or restore. A thrown error becomes the error text of the response.
 * @param archive The archive that the client sends for a restore.
 * @returns The response and, for a save, the archive.
 */
export type SnapshotHandler = (
  request: SnapshotRequest,
  archive: AsyncIterable<Uint8Array>,
  context: { readonly remote: SocketAddress },
) => Promise<{ readonly reply: ShapeInput<typeof snapshotReply>; readonly archive?: Archive }>;

/** Serves one snapshot connection. It never throws. */
export async function serveSnapshot(
  stream: Stream,
  handler: SnapshotHandler,
  options: { readonly clock: Clock; readonly logger: Logger },
): Promise<void> {
  const bytes = new AsyncStreamIo(stream, options.clock);
  try {
    const request = decodeShape(snapshotRequest, await readMap(bytes));
    const response = await handler(request, bytes.rest(), { remote: stream.remote }).catch((error: unknown) => ({
      reply: { Error: messageOf(error) || 'the snapshot failed' },
      archive: [],
    }));
    const archive = response.archive ?? [];
    try {
      await bytes.write(encodeShape(snapshotReply, response.reply));
    } catch (error) {
      // The archive will not be sent, so its iterator is started and closed at once to release its resources.
      for await (const _ of archive) break;
      throw error;
    }
    await sendArchive(bytes, archive);
    // Drain the rest of a rejected archive. Otherwise the client would see a connection reset before the response.
    await bytes.finish();
  } catch (error) {
    const err = messageOf(error);
    options.logger.warn('a snapshot connection failed', { from: stream.remote.address, err });
    bytes.destroy();
  }
}

async function sendArchive(bytes: AsyncStreamIo, archive: Archive, onProgress?: () => void): Promise<void> {
  for await (const chunk of archive) {
    await bytes.write(chunk);
    onProgress?.();
  }
  bytes.end();
}

async function readMap(bytes: AsyncStreamIo, options: { readonly noTimeout?: boolean } = {}): Promise<Uint8Array> {
  const input = new MsgpackStreamSplitter(mapBytesMax);
  for (;;) {
    const chunk = await bytes.next(options);
    if (chunk === null) throw new Error('EOF');
    input.push(chunk);
    const map = input.next();
    if (map === undefined) continue;
    bytes.unread(input.rest());
    return map;
  }
}
