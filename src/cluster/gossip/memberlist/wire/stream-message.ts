/**
 * Encodes and decodes one message on a TCP stream. From the outside in, the layers are the label header, the encryption
 * frame, compression and the message. Only the side that opened the stream sends the label header.
 *
 * Only an encrypted message has a length prefix. To find the end of a plaintext message, the reader parses its msgpack
 * values, which state how many raw bytes follow.
 */
import { MsgpackStreamSplitter } from '../../../../base/codec/index.ts';
import type { Random } from '../../../../base/interfaces/index.ts';
import { recordsMax } from '../types.ts';
import { decrypt, encrypt, encryptionOverhead } from './encryption.ts';
import { compressMessage, expandMessage, FramingError, labelHeader } from './framing.ts';
import {
  type Ack,
  ack,
  decodeBody,
  encodeMessage,
  errorReply,
  messageType,
  type Ping,
  ping,
  pushPullHeader,
  type PushPullNode,
  pushPullNode,
  userHeader,
} from './messages.ts';
import type { Security } from './packet.ts';

/** The maximum size of an encrypted frame, user state or user message, in bytes. It matches memberlist's limit. */
const streamPartBytesMax = 20 * 1024 * 1024;
/** The maximum decompressed size of a message, in bytes. It matches newer memberlist versions. */
const expandedBytesMax = 40 * 1024 * 1024;
/**
 * The size limit of a node record or another msgpack value, except for compressed data, in bytes. A valid record has at
 * most about 1,100.
 */
const valueBytesMax = 4096;
/** The maximum number of fields and list elements in such a value. A node record has seven fields. */
const valueElementsMax = 64;

const frameHeaderBytes = 5;
const nonceBytes = 12;

export type StreamMessage =
  | {
      readonly type: 'pushPull';
      readonly join: boolean;
      readonly nodes: readonly PushPullNode[];
      readonly userState: Uint8Array;
    }
  | { readonly type: 'ping'; readonly ping: Ping }
  | { readonly type: 'ack'; readonly ack: Ack }
  | { readonly type: 'user'; readonly payload: Uint8Array }
  | { readonly type: 'error'; readonly text: string }
  /** A message type that is unknown or not valid on a stream. */
  | { readonly type: 'other'; readonly number: number };

/** Encodes a push/pull message. @param nodes Records encoded with `pushPullNode`. */
export function encodePushPull(join: boolean, nodes: readonly Uint8Array[], userState: Uint8Array): Uint8Array {
  const header = encodeMessage(messageType.pushPull, pushPullHeader, {
    Nodes: nodes.length,
    UserStateLen: userState.length,
    Join: join,
  });
  return Buffer.concat([header, ...nodes, userState]);
}

export function encodeStreamUser(payload: Uint8Array): Uint8Array {
  return Buffer.concat([encodeMessage(messageType.user, userHeader, { UserMsgLen: payload.length }), payload]);
}

export function encodeStreamError(text: string): Uint8Array {
  return encodeMessage(messageType.error, errorReply, { Error: text });
}

/**
 * Compresses and encrypts a message for a stream.
 * @param options.dialled Whether this node opened the stream, in which case the label is sent first.
 */
export function sealStream(
  message: Uint8Array,
  security: Security,
  options: { readonly compress: boolean; readonly dialled: boolean; readonly random: Random },
): Uint8Array {
  let sealed = options.compress ? compressMessage(message) : message;
  if (security.keyring !== undefined && security.verifyOutgoing) {
    const header = frameHeader(sealed.length);
    const nonce = options.random.bytes(nonceBytes);
    const associated = Buffer.concat([header, security.label]);
    sealed = Buffer.concat([header, encrypt(1, security.keyring.primary, nonce, sealed, associated)]);
  }
  return options.dialled && security.label.length > 0 ? Buffer.concat([labelHeader(security.label), sealed]) : sealed;
}

/** Returns the header of an encrypted frame: the message type and the length after encryption (format version 1). */
function frameHeader(plainBytes: number): Uint8Array {
  const header = Buffer.alloc(frameHeaderBytes);
  header[0] = messageType.encrypt;
  header.writeUInt32BE(plainBytes + encryptionOverhead, 1);
  return header;
}

/** Incrementally parses one message from a stream. */
export class StreamMessageReader {
  readonly #security: Security;
  #labelPending: boolean;
  /**
   * The received bytes that are not parsed yet. They hold the label and message type first, and later the encrypted
   * frame, if there is one.
   */
  #head = new Chunks();
  /**
   * The length of the encrypted frame with its header. It is undefined until the header arrives, and for a plaintext
   * message.
   */
  #frameBytes: number | undefined;
  #plain: PlainReader | undefined;

  /** @param options.accepted Whether the peer opened the stream, in which case its label comes first. */
  constructor(security: Security, options: { readonly accepted: boolean }) {
    this.#security = security;
    this.#labelPending = options.accepted;
  }

  /**
   * Consumes the next chunk.
   * @returns The message once it is complete. Trailing bytes are ignored.
   * @throws Error if the message is invalid. The error text may be sent to the peer.
   */
  push(bytes: Uint8Array): StreamMessage | undefined {
    if (this.#plain !== undefined) return this.#plain.push(bytes);
    this.#head.push(bytes);
    if (this.#labelPending && !this.#readLabel()) return undefined;
    if (this.#frameBytes === undefined && !this.#readType()) return undefined;
    if (this.#frameBytes !== undefined) return this.#openFrame();
    this.#plain = new PlainReader(0);
    return this.#plain.push(this.#head.take(this.#head.length));
  }

  #readLabel(): boolean {
    if (this.#head.length === 0) return false;
    const first = this.#head.peek(2);
    const labelled = first[0] === messageType.label;
    if (labelled && (first.length < 2 || this.#head.length < 2 + first[1]!)) return false;
    const label = labelled ? this.#head.take(2 + first[1]!).subarray(2) : new Uint8Array();
    if (Buffer.compare(label, this.#security.label) !== 0) {
      throw new FramingError('the stream has a different gossip label');
    }
    this.#labelPending = false;
    return true;
  }

  /** Detects from the first byte whether the message is encrypted. Returns false if more bytes are needed. */
  #readType(): boolean {
    if (this.#head.length === 0) return false;
    const { keyring, verifyIncoming } = this.#security;
    if (this.#head.peek(1)[0] !== messageType.encrypt) {
      if (keyring !== undefined && verifyIncoming) {
        throw new FramingError('Encryption is configured but remote state is not encrypted');
      }
      return true;
    }
    if (keyring === undefined) throw new FramingError('Remote state is encrypted and encryption is not configured');
    if (this.#head.length < frameHeaderBytes) return false;
    const length = this.#head.peek(frameHeaderBytes).readUInt32BE(1);
    if (length > streamPartBytesMax) {
      throw new FramingError(`Remote node state is larger than limit (${streamPartBytesMax}): ${length}`);
    }
    this.#frameBytes = frameHeaderBytes + length;
    return true;
  }

  #openFrame(): StreamMessage | undefined {
    const frameBytes = this.#frameBytes!;
    if (this.#head.length < frameBytes) return undefined;
    const frame = this.#head.take(frameBytes);
    const associated = Buffer.concat([frame.subarray(0, frameHeaderBytes), this.#security.label]);
    return parseComplete(decrypt(this.#security.keyring!, frame.subarray(frameHeaderBytes), associated), 0);
  }
}

/** Parses a message that is fully buffered. */
function parseComplete(bytes: Uint8Array, depth: number): StreamMessage {
  const message = bytes.length === 0 ? undefined : new PlainReader(depth).push(bytes);
  if (message === undefined) throw new FramingError('the message is truncated');
  return message;
}

/** Parses an unencrypted message. */
class PlainReader {
  /** The number of enclosing compress layers. Real peers use one. */
  readonly #depth: number;
  #type: number | undefined;
  readonly #values = new MsgpackStreamSplitter(valueBytesMax, valueElementsMax);
  #header: { readonly join: boolean; readonly nodes: number; readonly rawBytes: number } | undefined;
  readonly #nodes: PushPullNode[] = [];
  #raw: Chunks | undefined;

  constructor(depth: number) {
    this.#depth = depth;
  }

  push(bytes: Uint8Array): StreamMessage | undefined {
    let rest = bytes;
    if (this.#type === undefined) {
      this.#type = rest[0];
      if (this.#type === undefined) return undefined;
      rest = rest.subarray(1);
    }
    if (this.#raw === undefined) this.#values.push(rest);
    else this.#raw.push(rest);
    switch (this.#type) {
      case messageType.compress: {
        const value = this.#values.next(streamPartBytesMax);
        if (value === undefined) return undefined;
        if (this.#depth > 0) throw new FramingError('compressed messages cannot be nested');
        return parseComplete(expandMessage(value, expandedBytesMax), this.#depth + 1);
      }
      case messageType.ping:
        return this.#single((value) => ({ type: 'ping', ping: decodeBody(ping, value) }));
      case messageType.ack:
        return this.#single((value) => ({ type: 'ack', ack: decodeBody(ack, value) }));
      case messageType.error:
        return this.#single((value) => ({ type: 'error', text: decodeBody(errorReply, value).Error }));
      case messageType.user:
        return this.#withRaw(
          (value) => ({ join: false, nodes: 0, rawBytes: decodeBody(userHeader, value).UserMsgLen }),
          (payload) => ({ type: 'user', payload }),
        );
      case messageType.pushPull:
        return this.#withRaw(readPushPullHeader, (userState, join) => ({
          type: 'pushPull',
          join,
          nodes: this.#nodes,
          userState,
        }));
      default:
        return { type: 'other', number: this.#type };
    }
  }

  #single(make: (value: Uint8Array) => StreamMessage): StreamMessage | undefined {
    const value = this.#values.next();
    return value === undefined ? undefined : make(value);
  }

  /** Parses a message that consists of a header, node records and raw bytes. */
  #withRaw(
    readHeader: (value: Uint8Array) => { readonly join: boolean; readonly nodes: number; readonly rawBytes: number },
    make: (raw: Uint8Array, join: boolean) => StreamMessage,
  ): StreamMessage | undefined {
    if (this.#header === undefined) {
      const value = this.#values.next();
      if (value === undefined) return undefined;
      this.#header = readHeader(value);
      const { nodes, rawBytes } = this.#header;
      if (nodes < 0 || nodes > recordsMax || rawBytes < 0 || rawBytes > streamPartBytesMax) {
        throw new FramingError(`a message of ${nodes} nodes and ${rawBytes} bytes exceeds the limits`);
      }
    }
    while (this.#nodes.length < this.#header.nodes) {
      const value = this.#values.next();
      if (value === undefined) return undefined;
      this.#nodes.push(decodeBody(pushPullNode, value));
    }
    if (this.#raw === undefined) {
      this.#raw = new Chunks();
      this.#raw.push(this.#values.rest());
    }
    const { rawBytes, join } = this.#header;
    return this.#raw.length < rawBytes ? undefined : make(this.#raw.take(rawBytes), join);
  }
}

function readPushPullHeader(value: Uint8Array): {
  readonly join: boolean;
  readonly nodes: number;
  readonly rawBytes: number;
} {
  const { Join, Nodes, UserStateLen } = decodeBody(pushPullHeader, value);
  return { join: Join, nodes: Nodes, rawBytes: UserStateLen };
}

/** A byte buffer that concatenates its chunks lazily. */
class Chunks {
  #chunks: Uint8Array[] = [];
  #length = 0;

  get length(): number {
    return this.#length;
  }

  push(bytes: Uint8Array): void {
    this.#chunks.push(bytes);
    this.#length += bytes.length;
  }

  /** Returns up to `count` leading bytes without removing them. */
  peek(count: number): Buffer {
    if (this.#chunks.length > 1 && this.#chunks[0]!.length < count) this.#chunks = [Buffer.concat(this.#chunks)];
    const first = this.#chunks[0] ?? new Uint8Array();
    return Buffer.from(first.buffer, first.byteOffset, Math.min(count, first.length));
  }

  /** Removes and returns the first `count` bytes, which must be available. */
  take(count: number): Uint8Array {
    const all = this.#chunks.length === 1 ? this.#chunks[0]! : Buffer.concat(this.#chunks);
    this.#chunks = [all.subarray(count)];
    this.#length -= count;
    return all.subarray(0, count);
  }
}
