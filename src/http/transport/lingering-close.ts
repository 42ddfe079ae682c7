/**
 * Sends the final response to a client that may still be sending. Closing immediately would reset the connection before
 * the client reads the response, so it would see a broken pipe instead of the error.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { Clock } from '../../interfaces/index.ts';
import type { OnGone } from './connections.ts';

/** How long the unread request body is drained (ms). 30 MB take 24 s at 10 Mbit/s. */
const sendingMs = 60_000;

/** Writes the whole response now and closes the connection once the client has finished sending. */
export function answerLast(
  { incoming, response, socket }: { incoming: IncomingMessage; response: ServerResponse; socket: Socket },
  bytes: Uint8Array | null,
  { clock, onGone }: { readonly clock: Clock; readonly onGone: OnGone },
): void {
  response.shouldKeepAlive = false;
  if (bytes === null) response.flushHeaders();
  else response.write(bytes);
  const end = (): void => void response.end();
  if (incoming.complete) return end();
  const late = clock.after(sendingMs, end);
  const forget = onGone(socket, end);
  incoming.once('end', end);
  response.once('close', () => {
    late.cancel();
    forget();
  });
  incoming.resume();
}
