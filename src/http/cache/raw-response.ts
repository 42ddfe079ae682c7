/**
 * An answer as Node.js would write it on a connection that stays open, for others who asked the same. A test compares the
 * two byte for byte.
 */
import { STATUS_CODES } from 'node:http';
import { keepAliveTimeoutMs } from '../transport/connections.ts';

export interface WholeAnswer {
  readonly status: number;
  /** Of the state that it tells; 0 when it names none. */
  readonly index: number;
  readonly bytes: Buffer;
  /** Where the date stands. */
  readonly dateAt: number;
  /** Of that date, since 1970. */
  readonly second: number;
}

/** With these in the configuration Node.js would write others of its own, or none. */
const ownHeaders: ReadonlySet<string> = new Set(['date', 'connection', 'keep-alive', 'trailer']);
const lastHeaders = `\r\nConnection: keep-alive\r\nKeep-Alive: timeout=${keepAliveTimeoutMs / 1000}\r\n\r\n`;

/**
 * @param headers name, value, name, value …, with the length of the body.
 * @returns null for one that cannot be told alike to others.
 */
export function wholeAnswer(
  status: number,
  headers: readonly string[],
  body: Uint8Array | null,
  second: number,
): WholeAnswer | null {
  let index = 0;
  let head = `HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\n`;
  for (let at = 0; at < headers.length; at += 2) {
    const name = headers[at]!;
    const value = headers[at + 1]!;
    if (ownHeaders.has(name.toLowerCase())) return null;
    if (name === 'X-Consul-Index') index = Number(value);
    head += `${name}: ${value}\r\n`;
  }
  head += 'Date: ';
  const dateAt = head.length;
  head += httpDate(second) + lastHeaders;
  const bytes = Buffer.allocUnsafe(head.length + (body?.length ?? 0));
  bytes.write(head, 'latin1');
  if (body !== null) bytes.set(body, head.length);
  return { status, index, bytes, dateAt, second };
}

/** 29 characters, always. */
export function httpDate(second: number): string {
  return new Date(second * 1000).toUTCString();
}
