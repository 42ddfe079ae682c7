/**
 * Requests a page from each target in turn, each time with a new connection, and prints one line of JSON for each call.
 * It never retries, and it keeps the first address of each name, as many programs do. The arguments are the interval
 * in ms, and targets of the form `HOST:PORT`.
 */
import { lookup } from 'node:dns/promises';
import { connect } from 'node:net';

export interface Call {
  readonly atMs: number;
  readonly target: string;
  /** The last line of the response. */
  readonly response?: string;
  readonly error?: string;
  /** The time until the connection was established. It is missing if that never happened. */
  readonly connectMs?: number;
  readonly durationMs?: number;
}

/** A call counts as failed after this time, in ms. */
const callMsMax = 10_000;

const [intervalMs, ...targets] = process.argv.slice(2);
const addresses = new Map<string, Promise<string | undefined>>();

function addressOf(host: string): Promise<string | undefined> {
  const resolve = (): Promise<string | undefined> =>
    lookup(host, 4).then(
      ({ address }) => address,
      () => void addresses.delete(host),
    );
  if (!addresses.has(host)) addresses.set(host, resolve());
  return addresses.get(host)!;
}

async function call(target: string): Promise<void> {
  const [host = '', port] = target.split(':');
  const address = await addressOf(host);
  const atMs = Date.now();
  if (address === undefined) return console.log(JSON.stringify({ atMs, target, error: 'lookup' }));
  const socket = connect(Number(port), address);
  let connectMs: number | undefined;
  socket.setTimeout(callMsMax, () => socket.destroy(Object.assign(new Error(), { code: 'timeout' })));
  socket.once('connect', () => {
    connectMs = Date.now() - atMs;
    socket.write('GET / HTTP/1.0\r\n\r\n');
  });
  const result = await socket.toArray().then(
    (chunks) => (chunks.length === 0 ? { error: 'closed' } : { response: chunks.join('').trim().split('\n').at(-1) }),
    (error: NodeJS.ErrnoException) => ({ error: error.code }),
  );
  console.log(JSON.stringify({ atMs, target, ...result, connectMs, durationMs: Date.now() - atMs }));
}

let calls = 0;
setInterval(() => void call(targets[calls++ % targets.length]!), Number(intervalMs));
process.on('SIGTERM', () => process.exit());
