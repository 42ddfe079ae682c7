/**
 * The last answer of a connection whose client may still be sending. Closing at once would reset the connection, and the
 * reset overtakes the answer: the client would see a broken pipe in the place of a reason.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { Clock } from '../../interfaces/index.ts';
import type { OnGone } from './connections.ts';

/** How long a client may go on sending what nobody reads (ms): 30 MB take 24 s at 10 Mbit/s. */
const sendingMs = 60_000;

/** Writes the whole answer now, and closes the connection when the client has sent all it wanted to. */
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
