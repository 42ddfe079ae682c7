/**
 * Encodes and decodes the payload of a user event. It is one msgpack map with empty fields omitted. Unlike all other
 * messages, it uses the newer msgpack types (str8 and bin).
 */

export interface UserEventFields {
  readonly ID: string;
  readonly Name: string;
  readonly Payload: Uint8Array | null;
  readonly NodeFilter: string;
  readonly ServiceFilter: string;
  readonly TagFilter: string;
  readonly Version: number;
}

export class UserEventError extends Error {
  constructor(problem: string) {
    super(`invalid user event: ${problem}`);
    this.name = 'UserEventError';
  }
}

export function encodeUserEvent(event: UserEventFields): Buffer {
  const { Payload } = event;
  const fields: Buffer[] = [];
  const text = (key: string, value: string): void => {
    if (value !== '') fields.push(encodeString(fixStr, key), encodeString(fixStr, value));
  };
  text('ID', event.ID);
  text('n', event.Name);
  text('nf', event.NodeFilter);
  if (Payload !== null && Payload.length > 0) fields.push(encodeString(fixStr, 'p'), encodeBytes(Payload));
  text('sf', event.ServiceFilter);
  text('tf', event.TagFilter);
  fields.push(encodeString(fixStr, 'v'), Buffer.from([event.Version]));
  return Buffer.concat([Buffer.from([fixMap | (fields.length / 2)]), ...fields]);
}

const fixMap = 0x80;
const fixStr = 0xa0;
const fixStrMax = 31;

function encodeString(marker: number, text: string): Buffer {
  const bytes = Buffer.from(text, 'utf8');
  if (bytes.length <= fixStrMax) return Buffer.concat([Buffer.from([marker | bytes.length]), bytes]);
  return withLengthPrefix(0xd9, bytes);
}

function encodeBytes(bytes: Uint8Array): Buffer {
  return withLengthPrefix(0xc4, bytes);
}

/**
 * Prefixes `bytes` with a msgpack marker and their length. The marker is `first` for a 1-byte length, `first + 1` for a
 * 2-byte length and `first + 2` for a 4-byte length.
 */
function withLengthPrefix(first: number, bytes: Uint8Array): Buffer {
  if (bytes.length < 2 ** 8) return Buffer.concat([Buffer.from([first, bytes.length]), bytes]);
  if (bytes.length < 2 ** 16) {
    return Buffer.concat([Buffer.from([first + 1, bytes.length >> 8, bytes.length & 0xff]), bytes]);
  }
  const length = Buffer.alloc(4);
  length.writeUInt32BE(bytes.length);
  return Buffer.concat([Buffer.from([first + 2]), length, bytes]);
}

/**
 * Decodes a payload. Missing fields are empty, unknown fields are skipped, and str and bin are interchangeable.
 * @throws UserEventError
 */
export function decodeUserEvent(payload: Uint8Array): UserEventFields {
  const reader = new Reader(payload);
  const values = new Map<string, Scalar>();
  for (let rest = reader.mapSize(); rest > 0; rest--) {
    const key = reader.scalar();
    values.set(Buffer.isBuffer(key) ? key.toString('utf8') : String(key), reader.scalar());
  }
  const bytes = (key: string): Buffer | null => {
    const value = values.get(key) ?? null;
    if (value !== null && !Buffer.isBuffer(value)) throw new UserEventError(`field ${key} is not a string`);
    return value;
  };
  const text = (key: string): string => bytes(key)?.toString('utf8') ?? '';
  const version = values.get('v') ?? 0;
  if (typeof version !== 'number') throw new UserEventError('the version is not a number');
  const Payload = bytes('p');
  return {
    ID: text('ID'),
    Name: text('n'),
    Payload: Payload === null || Payload.length === 0 ? null : Payload,
    NodeFilter: text('nf'),
    ServiceFilter: text('sf'),
    TagFilter: text('tf'),
    Version: version,
  };
}

type Scalar = Buffer | number | boolean | null;

class Reader {
  readonly #bytes: Buffer;
  #at = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  }

  mapSize(): number {
    const marker = this.#uint(1);
    if (marker >= fixMap && marker < 0x90) return marker & 0x0f;
    if (marker === 0xde) return this.#uint(2);
    throw new UserEventError('the payload does not start with a map');
  }

  scalar(): Scalar {
    const marker = this.#uint(1);
    if (marker < 0x80) return marker;
    if (marker >= fixStr && marker < 0xc0) return this.#take(marker & 0x1f);
    switch (marker) {
      case 0xc0:
        return null;
      case 0xc2:
      case 0xc3:
        return marker === 0xc3;
      case 0xcc:
      case 0xcd:
      case 0xce:
        return this.#uint(2 ** (marker - 0xcc));
      case 0xc4:
      case 0xd9:
        return this.#take(this.#uint(1));
      case 0xc5:
      case 0xda:
        return this.#take(this.#uint(2));
      case 0xc6:
      case 0xdb:
        return this.#take(this.#uint(4));
      default:
        throw new UserEventError(`expected a string, bytes or a number, found type marker 0x${marker.toString(16)}`);
    }
  }

  #uint(length: number): number {
    return this.#take(length).readUIntBE(0, length);
  }

  #take(length: number): Buffer {
    if (this.#at + length > this.#bytes.length) throw new UserEventError('the payload is truncated');
    this.#at += length;
    return this.#bytes.subarray(this.#at - length, this.#at);
  }
}
