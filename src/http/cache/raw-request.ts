/**
 * A GET by its bytes, before the parser has read it. What is told here is believed only once the parser has read the same:
 * then both know where the message ended. So nothing that stands in a body, or behind a message cut in two, is ever taken
 * for a question.
 */
import type { IncomingMessage } from 'node:http';
import type { HttpMessages } from '../request.ts';

export interface Question {
  readonly bytes: Buffer;
  /** The same, a character a byte. */
  readonly text: string;
  /** How long it has waited for its answer before the parser saw it (ms). */
  readonly waitedMs: number;
  /** Whether the one that it stood beside left it without an answer. */
  readonly isLeft: boolean;
}

/**
 * Longest question that is told by its bytes. It has fewer headers than Node.js would leave out of those it tells of (2,000
 * of 4 bytes and more).
 */
const questionBytesMax = 4096;
const firstByte = 'G'.charCodeAt(0);

/** One GET, all of it and nothing else: no line ends without its return, and the only empty line is the last. */
// oxlint-disable-next-line no-control-regex -- the characters that HTTP allows in a value (RFC 9110 §5.5)
const wholeGet = /^GET \/[!-~]* HTTP\/1\.1\r\n(?:[!-9;-~]+:[\t -~\x80-\xff]*\r\n)+\r\n$/;

/** Whether a chunk is worth being looked at: most that are no question end here. */
export function mayBeQuestion(chunk: Buffer): boolean {
  return chunk[0] === firstByte && chunk.length <= questionBytesMax;
}

/** @returns the text of a chunk that is one whole GET, else null. */
export function questionIn(chunk: Buffer): string | null {
  if (!mayBeQuestion(chunk)) return null;
  const text = chunk.toString('latin1');
  return wholeGet.test(text) ? text : null;
}

/** With these something follows the head, or what follows is another protocol's. */
const announcing = ['content-length', 'transfer-encoding', 'upgrade'] as const;

/**
 * Whether the parser has read what the question says, no more and no less, and expects nothing behind it. Had it stood inside of another message when the
 * question came, it would have read another line, or more headers or fewer.
 */
export function isReadAs(text: string, { method, url = '', headers, rawHeaders }: IncomingMessage): boolean {
  if (method !== 'GET' || !text.startsWith(`GET ${url} `)) return false;
  if (announcing.some((name) => headers[name] !== undefined)) return false;
  let lines = 0;
  for (let at = text.indexOf('\r\n'); at >= 0; at = text.indexOf('\r\n', at + 2)) lines++;
  // Beside the headers: the first line, and the empty one.
  return rawHeaders.length === (lines - 2) * 2;
}

/** Most clients send fewer headers, the token included. */
const plainHeadersMax = 6;

/**
 * Whether a GET that the parser had before anybody looked at its bytes is all that has come on the connection. That is told
 * by its length as clients write it. One that leaves out spaces may have sent as many bytes of its next request instead. With
 * so few headers they are fewer than the shortest first line, so a whole GET behind them is the rest of no request; that the
 * client is then told what it asks for, and not that its bytes are none, harms nobody.
 */
export function isAllThatCame({ incoming, socket }: HttpMessages, url: string): boolean {
  const { httpVersion, headers, rawHeaders } = incoming;
  if (httpVersion !== '1.1' || rawHeaders.length > plainHeadersMax * 2) return false;
  if (announcing.some((name) => headers[name] !== undefined)) return false;
  let length = `GET ${url} HTTP/1.1\r\n\r\n`.length;
  // Behind each name there are a colon and a space, behind each value the end of the line.
  for (const part of rawHeaders) length += part.length + 2;
  return socket.bytesRead === length;
}
