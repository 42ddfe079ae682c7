/**
 * Sends the final response to a client that may still be sending. Closing immediately would reset the connection before
 * the client reads the response, so it would see a broken pipe instead of the error.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { Clock } from '../../base/interfaces/index.ts';
import type { OnDisconnect } from './connections.ts';

/**
 * The maximum time to read and discard the rest of the request body before closing, in ms. For comparison, 30 MB take
 * 24 s at 10 Mbit/s.
 */
const drainTimeoutMs = 60_000;

/** Writes the whole response now and closes the connection once the client has finished sending. */
export function respondAndClose(
  { incoming, response, socket }: { incoming: IncomingMessage; response: ServerResponse; socket: Socket },
  bytes: Uint8Array | null,
  { clock, onDisconnect }: { readonly clock: Clock; readonly onDisconnect: OnDisconnect },
): void {
  response.shouldKeepAlive = false;
  if (bytes === null) response.flushHeaders();
  else response.write(bytes);
  const end = (): void => void response.end();
  if (incoming.complete) return end();
  const timeout = clock.after(drainTimeoutMs, end);
  const unsubscribe = onDisconnect(socket, end);
  incoming.once('end', end);
  response.once('close', () => {
    timeout.cancel();
    unsubscribe();
  });
  incoming.resume();
}
