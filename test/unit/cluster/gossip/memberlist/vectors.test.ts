// Decodes and re-encodes every recorded packet and stream, layer by layer, and compares the bytes.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import type { Shape } from '../../../../../src/base/codec/index.ts';
import { encodeShape } from '../../../../../src/base/codec/index.ts';
import { Keyring } from '../../../../../src/cluster/gossip/memberlist/keyring.ts';
import {
  decrypt,
  encrypt,
  type EncryptionVersion,
} from '../../../../../src/cluster/gossip/memberlist/wire/encryption.ts';
import {
  addCrc,
  checkCrc,
  compressMessage,
  expandMessage,
  labelHeader,
  makeCompound,
  splitCompound,
  stripLabel,
} from '../../../../../src/cluster/gossip/memberlist/wire/framing.ts';
import {
  ack,
  alive,
  dead,
  decodeBody,
  encodeMessage,
  errorReply,
  indirectPing,
  messageType,
  nack,
  ping,
  pushPullNode,
  suspect,
} from '../../../../../src/cluster/gossip/memberlist/wire/messages.ts';
import { openPacket, type Security } from '../../../../../src/cluster/gossip/memberlist/wire/packet.ts';
import {
  encodePushPull,
  encodeStreamUser,
  type StreamMessage,
  StreamMessageReader,
} from '../../../../../src/cluster/gossip/memberlist/wire/stream-message.ts';

interface Vector {
  readonly name: string;
  readonly transport: 'udp' | 'tcp';
  readonly hex: string;
  readonly keys?: readonly { readonly hex: string }[];
  readonly label?: string;
  readonly decoded: {
    readonly encryption?: { readonly version: EncryptionVersion; readonly nonce: string; readonly plainHex: string };
  };
}

const vectors = ['memberlist-udp', 'memberlist-tcp', 'encryption', 'label'].flatMap(
  (name) =>
    JSON.parse(
      readFileSync(join(import.meta.dirname, `../../../../fixtures/gossip/${name}.json`), 'utf8'),
    ) as readonly Vector[],
);
const vectorsOf = (transport: 'udp' | 'tcp'): (readonly [string, Vector])[] =>
  vectors.filter((vector) => vector.transport === transport).map((vector) => [vector.name, vector] as const);

const plain: Security = { keyring: undefined, verifyIncoming: true, verifyOutgoing: true, label: new Uint8Array() };
const bytesOf = (hex: string): Uint8Array => Buffer.from(hex, 'hex');
const hexOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');
const limit = 1 << 26;

const shapesOf: Readonly<Record<number, Shape<unknown, never>>> = {
  [messageType.ping]: ping,
  [messageType.indirectPing]: indirectPing,
  [messageType.ack]: ack,
  [messageType.nack]: nack,
  [messageType.suspect]: suspect,
  [messageType.alive]: alive,
  [messageType.dead]: dead,
  [messageType.error]: errorReply,
};

/** Decodes and re-encodes a message, down to the innermost field. */
function reencode(message: Uint8Array): Uint8Array {
  const type = message[0]!;
  const body = message.subarray(1);
  if (type === messageType.compound) return makeCompound(splitCompound(body).parts.map(reencode));
  if (type === messageType.compress) {
    const inner = reencode(expandMessage(body, limit));
    // Some recordings start their LZW data with a clear code and others do not. The message is compressed without that
    // code first, and again with it if the bytes differ from the recording.
    const compressed = compressMessage(inner);
    return hexOf(compressed) === hexOf(message) ? compressed : compressMessage(inner, { leadingClear: true });
  }
  if (type === messageType.user || type === messageType.pushPull) return reencodeStream(message);
  const shape = shapesOf[type]!;
  return encodeMessage(type, shape as Shape<unknown, unknown>, decodeBody(shape, body));
}

function reencodeStream(message: Uint8Array): Uint8Array {
  const read = new StreamMessageReader(plain, { accepted: false }).push(message);
  if (read?.type === 'pushPull') {
    return encodePushPull(
      read.join,
      read.nodes.map((node) => encodeShape(pushPullNode, node)),
      read.userState,
    );
  }
  if (read?.type === 'user') return encodeStreamUser(read.payload);
  throw new Error(`no message of type ${message[0]}`);
}

function securityOf(vector: Vector): Security {
  return {
    keyring: vector.keys === undefined ? undefined : new Keyring(vector.keys.map(({ hex }) => bytesOf(hex))),
    verifyIncoming: true,
    verifyOutgoing: true,
    // The label is needed even for a stream reply, which has no label header, because the label is part of the
    // authenticated data.
    label: Buffer.from(vector.label ?? '', 'utf8'),
  };
}

describe('packets', () => {
  test.each(vectorsOf('udp'))('the packet %s is re-encoded to the recorded bytes', (_, vector) => {
    const security = securityOf(vector);
    const packet = bytesOf(vector.hex);
    let message = stripLabel(packet, security.label);
    const { encryption } = vector.decoded;
    if (encryption !== undefined) {
      const plain = decrypt(security.keyring!, message, security.label);
      expect(hexOf(plain)).toBe(encryption.plainHex);
      const key = [...security.keyring!.keys].find((key) => {
        const sealed = encrypt(encryption.version, key, bytesOf(encryption.nonce), plain, security.label);
        return hexOf(sealed) === hexOf(message);
      });
      expect(key, 'encrypting again gives the recorded bytes').toBeDefined();
      message = plain;
    }
    const checked = message[0] === messageType.crc ? checkCrc(message) : message;
    // A user message in a packet is opaque Serf data with no memberlist encoding, so it is not re-encoded.
    const built = checked[0] === messageType.user ? checked : reencodePacket(checked);
    const framed = message[0] === messageType.crc ? addCrc(built) : built;
    expect(hexOf(framed)).toBe(hexOf(message));
    if (encryption === undefined) {
      expect(hexOf(Buffer.concat([labelHeader(security.label), framed]))).toBe(vector.hex);
    }
  });

  test.each(vectorsOf('udp'))('%s is decoded without problems', (_, vector) => {
    const problems: string[] = [];
    let count = 0;
    openPacket(
      bytesOf(vector.hex),
      securityOf(vector),
      () => count++,
      (problem) => problems.push(problem),
    );
    expect(count).toBeGreaterThan(0);
    expect(problems).toEqual([]);
  });
});

/** Like `reencode`, but leaves a user message in a packet unchanged. */
function reencodePacket(message: Uint8Array): Uint8Array {
  const body = message.subarray(1);
  if (message[0] === messageType.user) return message;
  if (message[0] === messageType.compound) return makeCompound(splitCompound(body).parts.map(reencodePacket));
  if (message[0] === messageType.compress) {
    const inner = reencodePacket(expandMessage(body, limit));
    const compressed = compressMessage(inner);
    return hexOf(compressed) === hexOf(message) ? compressed : compressMessage(inner, { leadingClear: true });
  }
  return reencode(message);
}

describe('streams', () => {
  /**
   * Returns the gossip label of the pool in which the stream was recorded. It is needed even if the stream has no label
   * header.
   */
  const labelOfPool = (vector: Vector): string | undefined =>
    vector.label ?? (vector.name.includes('label') ? 'blue' : undefined);

  test.each(vectorsOf('tcp'))('the stream %s is re-encoded as recorded', (_, vector) => {
    const label = labelOfPool(vector);
    const security = securityOf(label === undefined ? vector : { ...vector, label });
    const stream = bytesOf(vector.hex);
    const accepted = stream[0] === messageType.label;
    let message = accepted ? stripLabel(stream, security.label) : stream;
    const { encryption } = vector.decoded;
    if (encryption !== undefined) {
      const associated = Buffer.concat([message.subarray(0, 5), security.label]);
      const plain = decrypt(security.keyring!, message.subarray(5), associated);
      expect(hexOf(plain)).toBe(encryption.plainHex);
      const sealed = encrypt(
        encryption.version,
        security.keyring!.primary,
        bytesOf(encryption.nonce),
        plain,
        associated,
      );
      expect(hexOf(sealed)).toBe(hexOf(message.subarray(5)));
      message = plain;
    }
    // Newer memberlist versions encode some integers as signed, so only the decoded values are compared.
    const decoded = (bytes: Uint8Array): unknown => new StreamMessageReader(plain, { accepted: false }).push(bytes);
    if (vector.name.includes('signed-integers')) expect(decoded(reencode(message))).toEqual(decoded(message));
    else expect(hexOf(reencode(message))).toBe(hexOf(message));
  });

  test.each(vectorsOf('tcp'))('%s is parsed identically for any chunk size', (_, vector) => {
    const label = labelOfPool(vector);
    const security = securityOf(label === undefined ? vector : { ...vector, label });
    const stream = bytesOf(vector.hex);
    const read = (step: number): StreamMessage => {
      const reader = new StreamMessageReader(security, { accepted: stream[0] === messageType.label });
      for (let at = 0; at < stream.length; at += step) {
        const message = reader.push(stream.subarray(at, at + step));
        if (message !== undefined) return message;
      }
      throw new Error('the message did not end');
    };
    const whole = read(stream.length);
    expect(whole.type).not.toBe('other');
    expect(read(1)).toEqual(whole);
    expect(read(7)).toEqual(whole);
  });

  test('signed integers from newer memberlist versions are accepted', () => {
    const vector = vectors.find(({ name }) => name === 'tcp-pushpull-reply-signed-integers')!;
    const reader = new StreamMessageReader(securityOf({ ...vector, label: 'blue' }), { accepted: false });
    const message = reader.push(bytesOf(vector.hex));
    expect(message?.type === 'pushPull' && message.userState.length).toBe(300);
  });
});
