/** Encodes the data of a record (RFC 1035 §3.2) with dns-packet. */
import { type Answer, encode } from 'dns-packet';

/** The field offsets in a message that contains only one record, whose owner is the root. */
const typeAt = 13;
const classAt = 15;
const ttlAt = 17;
const dataAt = 23;
/** A reused buffer that fits the largest record, whose data length field has 16 bits. */
const scratch = Buffer.allocUnsafe(dataAt + 65_535);

/** A record without its owner. */
export interface RecordBody {
  readonly type: number;
  readonly class: number;
  /** The TTL, in seconds. */
  readonly ttl: number;
  /** The data has its own allocation, because records are cached. */
  readonly data: Uint8Array;
}

/** {@link Answer} without its owner. */
type AnswerWithoutName<A = Answer> = A extends Answer ? Omit<A, 'name'> : never;

export function recordBody(record: AnswerWithoutName): RecordBody {
  encode({ answers: [{ ...record, name: '.' }] }, scratch, 0);
  return {
    type: scratch.readUInt16BE(typeAt),
    class: scratch.readUInt16BE(classAt),
    ttl: scratch.readUInt32BE(ttlAt),
    data: new Uint8Array(scratch.subarray(dataAt, encode.bytes)),
  };
}
