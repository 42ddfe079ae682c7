/**
 * A single small GET over a socket. Node's HTTP client takes longer to load than a quick command needs for everything
 * else, so commands that machines run every few seconds ask this way. It speaks HTTP/1.0: the answer comes in one piece
 * and ends with its connection. Whatever is out of the ordinary is for the HTTP client, which also has the words for it.
 */

type Where = { readonly host: string; readonly port: number } | { readonly path: string };

export interface LoneAnswer {
  readonly status: number;
  /** Names in small letters. */
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Buffer;
}

/** Largest answer that is read, bytes: small ones are meant. */
const answerBytesMax = 1024 * 1024;
/** What cannot stand in a line of a request's head. */
const notInLine = /[^\t\u0020-\u007e\u0080-\u00ff]/;

/**
 * @param target path and query, encoded.
 * @param timeoutMs for the whole answer.
 * @returns undefined when there is no plain, whole answer in time.
 */
export async function loneGet(
  where: Where,
  target: string,
  headers: Readonly<Record<string, string>>,
  timeoutMs: number,
): Promise<LoneAnswer | undefined> {
  const lines = [`GET ${target} HTTP/1.0`, 'Connection: close'];
  for (const [name, value] of Object.entries(headers)) lines.push(`${name}: ${value}`);
  if (lines.some((line) => notInLine.test(line))) return undefined;
  const socket = process.getBuiltinModule('node:net').connect(where);
  const timer = setTimeout(() => socket.destroy(), timeoutMs);
  const chunks: Buffer[] = [];
  let size = 0;
  const isComplete = await new Promise<boolean>((resolve) => {
    socket
      .on('data', (chunk: Buffer) => {
        size += chunk.length;
        if (size > answerBytesMax) socket.destroy();
        else chunks.push(chunk);
      })
      .on('end', () => resolve(true))
      .on('error', () => resolve(false))
      .on('close', () => resolve(false));
    socket.write(`${lines.join('\r\n')}\r\n\r\n`, 'latin1');
  });
  clearTimeout(timer);
  socket.destroy();
  return isComplete ? readAnswer(Buffer.concat(chunks)) : undefined;
}

function readAnswer(answer: Buffer): LoneAnswer | undefined {
  const end = answer.indexOf('\r\n\r\n');
  const [first = '', ...fields] = answer.toString('latin1', 0, Math.max(end, 0)).split('\r\n');
  const status = /^HTTP\/1\.[01] ([2-5]\d\d)(?: |$)/.exec(first)?.[1];
  if (status === undefined) return undefined;
  const headers: Record<string, string> = {};
  for (const field of fields) {
    const colon = field.indexOf(':');
    headers[field.slice(0, colon).toLowerCase()] = field.slice(colon + 1).trim();
  }
  const body = answer.subarray(end + 4);
  const {
    'content-length': length = String(body.length),
    'content-encoding': packed,
    'transfer-encoding': cut,
  } = headers;
  const isWhole = packed === undefined && cut === undefined && length === String(body.length);
  return isWhole ? { status: Number(status), headers, body } : undefined;
}
