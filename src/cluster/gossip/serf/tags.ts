/**
 * Encodes Serf tags as memberlist metadata: a marker byte that cannot start a text, followed by a msgpack map. Old Serf
 * versions send only their role, as plain text.
 */
import { decodeShape, encodeShape, MsgpackError, shapes } from '../../../base/codec/index.ts';
import { metaBytesMax } from '../memberlist/index.ts';
import { SerfError } from './events.ts';

export type Tags = Readonly<Record<string, string>>;

const mark = 0xff;
const tagMap = shapes.fullMap(shapes.str);

/** @throws SerfError if the tags exceed the metadata limit. */
export function encodeTags(tags: Tags): Uint8Array {
  const body = encodeShape(tagMap, tags);
  const bytes = Buffer.concat([Uint8Array.of(mark), body]);
  if (bytes.length > metaBytesMax) {
    throw new SerfError(`Encoded length of tags exceeds limit of ${metaBytesMax} bytes: shorten tags or use fewer`);
  }
  return bytes;
}

/** Decodes tags. As in Serf, malformed metadata yields no tags. */
export function decodeTags(meta: Uint8Array): Tags {
  if (meta[0] !== mark) return Object.freeze({ role: Buffer.from(meta).toString('utf8') });
  try {
    return Object.freeze(decodeShape(tagMap, meta.subarray(1)));
  } catch (error) {
    if (error instanceof MsgpackError) return Object.freeze({});
    throw error;
  }
}
