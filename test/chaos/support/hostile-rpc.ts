// Generates invalid requests and responses for the RPC port (8300).
import { MsgpackWriter } from '../../../src/base/codec/msgpack/index.ts';
import type { SocketAddress, Stream } from '../../../src/base/interfaces/index.ts';
import { MemoryStream } from '../../helpers/stream-pair.ts';
import type { FuzzRandom } from '../../helpers/fuzz/fuzz.ts';
import {
  type RecordedCall,
  recordedCalls,
  recordedConnections,
  recordedRaft,
  recordedSnapshots,
} from './recorded-rpc.ts';

const frameTypes = { data: 0, window: 1, ping: 2, goAway: 3 } as const;
const flags = { syn: 1, ack: 2, fin: 4, rst: 8 } as const;

/** Builds a yamux frame. `length` is the header field, which need not be the payload's length. */
function frame(type: number, flag: number, id: number, length: number, payload: Uint8Array = new Uint8Array()): Buffer {
  const head = Buffer.alloc(12);
  head[1] = type;
  head.writeUInt16BE(flag & 0xffff, 2);
  head.writeUInt32BE(id >>> 0, 4);
  head.writeUInt32BE(length >>> 0, 8);
  return Buffer.concat([head, payload]);
}

const dataFrame = (id: number, payload: Buffer, flag = 0): Buffer =>
  frame(frameTypes.data, flag, id, payload.length, payload);

const extremeValues = [0, 1, 2, 3, 0x7fff_ffff, 0x8000_0000, 0xffff_fffe, 0xffff_ffff, 262_143, 262_144, 262_145];

function invalidFrame(random: FuzzRandom): Buffer {
  const type = random.chance(0.9) ? random.integer(4) : random.integer(256);
  const id = random.chance(0.8) ? random.integer(8) : random.pick(extremeValues);
  return frame(type, random.integer(16), id, random.pick(extremeValues), Buffer.from(random.bytes(random.integer(40))));
}

/** Returns a msgpack value that is truncated, oversized or deeply nested. */
export function invalidValue(random: FuzzRandom): Buffer {
  const count = random.pick([0xff, 0xffff, 0xff_ffff, 0x7fff_ffff, 0xffff_ffff]);
  const wide = Buffer.alloc(5);
  wide.writeUInt32BE(count, 1);
  switch (random.integer(5)) {
    case 0:
      wide[0] = random.pick([0xdb, 0xc6]);
      return Buffer.concat([wide, random.bytes(random.integer(200))]);
    case 1:
      wide[0] = random.pick([0xdd, 0xdf]);
      return Buffer.concat([wide, random.bytes(random.integer(200))]);
    case 2:
      // This value is deeply nested.
      return Buffer.alloc(1 + random.integer(3_000), random.pick([0x91, 0x81, 0x9f]));
    case 3: {
      // This value is a long array of empty values.
      const items = 1 + random.integer(60_000);
      wide.writeUInt32BE(items, 1);
      wide[0] = 0xdd;
      return Buffer.concat([wide, Buffer.alloc(items, random.pick([0x80, 0x90, 0xa0, 0xc0, 0x00]))]);
    }
    default:
      return Buffer.from(random.bytes(random.integer(64)));
  }
}

/** Mutates a body, inserts an invalid value or splices it with another body. */
function mutatedBody(random: FuzzRandom, body: Buffer): Buffer {
  const roll = random.integer(10);
  if (roll < 2) return body;
  if (roll < 6) return random.mutated(body);
  const at = random.integer(body.length + 1);
  if (roll < 8) return Buffer.concat([body.subarray(0, at), invalidValue(random), body.subarray(at)]);
  const other = random.pick(recordedCalls).request;
  return Buffer.concat([body.subarray(0, at), other.subarray(random.integer(other.length + 1))]);
}

/** Returns the bytes of a recorded call, which may be mutated or spliced with another. */
function mutatedRequest(random: FuzzRandom): Buffer {
  const call = random.pick(recordedCalls);
  const head = random.chance(0.9) ? call.requestHead : random.mutated(random.pick(recordedCalls).requestHead);
  return Buffer.concat([head, mutatedBody(random, call.request)]);
}

/** Returns the bytes of a recorded response, usually the one for `requestedCall` and usually mutated. */
function mutatedReply(random: FuzzRandom, requestedCall: RecordedCall | undefined): Buffer {
  const call = requestedCall === undefined || random.chance(0.2) ? random.pick(recordedCalls) : requestedCall;
  const head = random.chance(0.8) ? call.replyHead : random.mutated(call.replyHead);
  const body = random.chance(0.1) ? invalidValue(random) : random.chance(0.3) ? call.reply : random.mutated(call.reply);
  return Buffer.concat([head, body]);
}

/** Returns the bytes of a hostile yamux session, without the protocol byte. */
function mutatedSession(random: FuzzRandom): Buffer {
  const parts: Buffer[] = [];
  let id = 1;
  for (let left = 1 + random.integer(6); left > 0; left--) {
    const roll = random.integer(12);
    if (roll === 0) parts.push(invalidFrame(random));
    else if (roll === 1)
      parts.push(frame(frameTypes.ping, random.pick([flags.syn, flags.ack, 3]), 0, random.pick(extremeValues)));
    else if (roll === 2) parts.push(frame(frameTypes.window, random.integer(16), id, random.pick(extremeValues)));
    else {
      const request = mutatedRequest(random);
      const cut = random.chance(0.3) ? random.integer(request.length + 1) : request.length;
      const first = random.chance(0.5);
      if (first) parts.push(frame(frameTypes.window, flags.syn, id, 0));
      const end = random.pick([0, 0, flags.fin, flags.rst]);
      parts.push(dataFrame(id, request.subarray(0, cut), first ? 0 : flags.syn));
      parts.push(dataFrame(id, request.subarray(cut), end));
      id = random.chance(0.8) ? id + 2 : random.integer(10);
    }
  }
  const bytes = Buffer.concat(parts);
  return random.chance(0.2) ? random.mutated(bytes) : bytes;
}

/** Returns all bytes that a hostile client sends on one connection. */
export function mutatedConnection(random: FuzzRandom): Buffer {
  const roll = random.integer(20);
  if (roll < 12) return Buffer.concat([Buffer.of(4), mutatedSession(random)]);
  if (roll < 13) return random.mutated(random.pick(recordedConnections));
  if (roll < 15)
    return Buffer.concat([Buffer.of(random.pick([0, 0, 7])), mutatedRequest(random), mutatedRequest(random)]);
  if (roll < 17) return Buffer.concat([Buffer.of(1), mutatedRaft(random)]);
  if (roll < 19) return mutatedSnapshot(random);
  return Buffer.from(random.bytes(1 + random.integer(64)));
}

/** Returns a sequence of valid and invalid Raft requests. */
export function mutatedRaft(random: FuzzRandom): Buffer {
  const parts: Buffer[] = [];
  for (let left = 1 + random.integer(4); left > 0; left--) {
    const { request } = random.pick(recordedRaft);
    const roll = random.integer(4);
    if (roll === 0) parts.push(request);
    else if (roll === 1) parts.push(invalidRaftRequest(random));
    else parts.push(random.mutated(request));
  }
  return Buffer.concat(parts);
}

const extremeCounts = [0, 1, 2, 3, 64, 2 ** 32, 2 ** 53 - 1, 2 ** 62];

/** Returns a Raft request that is valid msgpack but has nonsensical values. */
function invalidRaftRequest(random: FuzzRandom): Buffer {
  const writer = new MsgpackWriter();
  const count = (): number | bigint => {
    const value = random.pick(extremeCounts);
    return Number.isSafeInteger(value) ? value : BigInt(value);
  };
  const text = (): string => random.pick(['', '10.0.0.1:8300', 'x'.repeat(random.integer(2_000))]);
  const type = random.integer(5);
  writer.int(type);
  const fields: Record<string, () => void> = {
    ProtocolVersion: () => writer.int(random.pick([0, 2, 3, 3, 3, 9])),
    Term: () => writer.int(count()),
    Leader: () => writer.str(text()),
    Candidate: () => writer.str(text()),
    Addr: () => writer.str(text()),
    ID: () => writer.str(text()),
    PrevLogEntry: () => writer.int(count()),
    PrevLogTerm: () => writer.int(count()),
    LeaderCommitIndex: () => writer.int(count()),
    LastLogIndex: () => writer.int(count()),
    LastLogTerm: () => writer.int(count()),
    ConfigurationIndex: () => writer.int(count()),
    Configuration: () => writer.raw(random.bytes(random.integer(20))),
    Size: () => writer.int(count()),
    SnapshotVersion: () => writer.int(random.integer(3)),
    LeadershipTransfer: () => writer.bool(random.chance(0.5)),
    Entries: () => {
      const entries = random.integer(4);
      writer.arrayHeader(entries);
      const first = random.integer(5);
      for (let at = 0; at < entries; at++) {
        writer.mapHeader(5);
        writer.str('Index');
        writer.int(random.chance(0.7) ? first + at : count());
        writer.str('Term');
        writer.int(random.chance(0.7) ? 3 : count());
        writer.str('Type');
        writer.int(random.integer(8));
        writer.str('Data');
        writer.raw(random.bytes(random.integer(20)));
        writer.str('Extensions');
        writer.nil();
      }
    },
  };
  const names = Object.keys(fields).filter(() => random.chance(0.9));
  writer.mapHeader(names.length);
  for (const name of names) {
    writer.str(name);
    fields[name]!();
  }
  return Buffer.from(writer.bytes());
}

function mutatedSnapshot(random: FuzzRandom): Buffer {
  const { request } = random.pick(recordedSnapshots);
  const mutated = Buffer.from(request);
  // Sometimes change the operation to a restore, so that the following bytes are read as the archive.
  const op = mutated.indexOf('a24f70', 'hex');
  if (op > 0 && random.chance(0.5)) mutated[op + 3] = random.integer(4);
  return Buffer.concat([random.chance(0.7) ? mutated : random.mutated(mutated), random.bytes(random.integer(100))]);
}

/** Creates an in-memory connection from the given address. */
export function connectionFrom(address: string): { readonly near: MemoryStream; readonly far: MemoryStream } {
  const from: SocketAddress = { address, port: 40_000 };
  const to: SocketAddress = { address: '10.0.0.1', port: 8300 };
  const near = new MemoryStream(from, to);
  const far = new MemoryStream(to, from);
  near.peer = far;
  far.peer = near;
  return { near, far };
}

/** A server that reads yamux frames and responds to each request with a random misbehavior. */
export class HostileServer {
  readonly #stream: Stream;
  readonly #random: FuzzRandom;
  readonly #findCall: (request: Buffer) => RecordedCall | undefined;
  /** The streams whose response never ends. */
  readonly #endless = new Set<number>();
  readonly #allowsHugeResponses: boolean;
  #bytes = Buffer.alloc(0);
  #started = false;

  /** Responds to the requests on a stream until it closes. */
  static serve(...args: ConstructorParameters<typeof HostileServer>): HostileServer {
    return new HostileServer(...args);
  }

  /**
   * @param options.findCall returns the recorded call that is most similar to a request.
   * @param options.allowsHugeResponses allows the server to send responses of 100 MB, which take a long time.
   */
  constructor(
    stream: Stream,
    random: FuzzRandom,
    {
      findCall,
      allowsHugeResponses = false,
    }: { findCall: (request: Buffer) => RecordedCall | undefined; allowsHugeResponses?: boolean },
  ) {
    this.#stream = stream;
    this.#random = random;
    this.#findCall = findCall;
    this.#allowsHugeResponses = allowsHugeResponses;
    stream.subscribe({
      onData: (bytes) => this.#onBytes(bytes),
      onEnd: () => stream.end(),
      onDrain: () => undefined,
      onClose: () => undefined,
    });
  }

  #onBytes(bytes: Uint8Array): void {
    this.#bytes = Buffer.concat([this.#bytes, bytes]);
    if (!this.#started) {
      // Skip the protocol byte.
      this.#bytes = this.#bytes.subarray(1);
      this.#started = true;
      if (this.#random.chance(0.05)) this.#stream.write(invalidFrame(this.#random));
    }
    while (this.#bytes.length >= 12) {
      const [type, id, length] = [this.#bytes[1]!, this.#bytes.readUInt32BE(4), this.#bytes.readUInt32BE(8)];
      const size = 12 + (type === frameTypes.data ? length : 0);
      if (this.#bytes.length < size) return;
      const payload = this.#bytes.subarray(12, size);
      this.#bytes = this.#bytes.subarray(size);
      if (type === frameTypes.data && length > 0) this.#respond(id, payload);
      else if (type === frameTypes.window && length > 0 && this.#endless.has(id)) this.#sendFiller(id, length);
    }
  }

  #sendFiller(id: number, bytes: number): void {
    for (let left = bytes; left > 0; left -= 32_768) {
      this.#stream.write(dataFrame(id, Buffer.alloc(Math.min(left, 32_768), 0x41)));
    }
  }

  #respond(id: number, request: Buffer): void {
    const random = this.#random;
    const send = (...frames: readonly Buffer[]): void => void this.#stream.write(Buffer.concat(frames));
    const ack = frame(frameTypes.window, flags.ack, id, 0);
    const call = this.#findCall(request);
    const reply = mutatedReply(random, call);
    switch (random.integer(24)) {
      case 0:
        // Never respond.
        return;
      case 1:
        this.#stream.destroy();
        return;
      case 2:
        send(ack, frame(frameTypes.window, random.pick([flags.fin, flags.rst]), id, 0));
        return;
      case 3:
        send(frame(frameTypes.goAway, 0, 0, random.integer(4)));
        return;
      case 4:
        send(ack, dataFrame(id, reply.subarray(0, random.integer(reply.length))));
        return;
      case 5:
        // Send two responses, and a third on a stream that was never opened.
        send(ack, dataFrame(id, reply), dataFrame(id, reply), dataFrame(id + 2, reply));
        return;
      case 6:
        send(invalidFrame(random), invalidFrame(random));
        return;
      case 7:
        send(...Array.from({ length: random.integer(300) }, () => frame(frameTypes.ping, flags.syn, 0, 7)));
        return;
      case 8:
        send(...Array.from({ length: random.integer(50) }, (_, at) => frame(frameTypes.window, flags.syn, 2 + at, 0)));
        return;
      case 9:
        // Send data that fills or exceeds the flow control window.
        send(ack, dataFrame(id, Buffer.alloc(262_144 + random.integer(3), 0xdb)));
        return;
      case 10:
        send(ack, ...Array.from(reply, (byte) => dataFrame(id, Buffer.of(byte))));
        return;
      case 11:
        send(ack, frame(frameTypes.window, 0, id, 0xffff_ffff), dataFrame(id, reply), dataFrame(id, reply, flags.fin));
        return;
      case 12:
        send(random.mutated(Buffer.concat([ack, dataFrame(id, reply)])));
        return;
      case 13: {
        // Send an endless response: two strings of about 100 MB each, or a list of hundreds of millions of values.
        const value = this.#allowsHugeResponses && random.chance(0.5) ? 'dd00000002db07000000' : 'dd0fff000061';
        const head = Buffer.concat([call?.replyHead ?? Buffer.alloc(0), Buffer.from(value, 'hex')]);
        send(ack, dataFrame(id, head));
        this.#endless.add(id);
        if (random.chance(0.5)) this.#sendFiller(id, 262_144 - head.length);
        return;
      }
      case 14:
        // Send an error message of 100,000 bytes.
        send(
          ack,
          dataFrame(id, Buffer.concat([Buffer.from('83a54572726f72db000186a0', 'hex'), Buffer.alloc(100_000, 0x45)])),
        );
        return;
      default:
        send(ack, dataFrame(id, reply, random.chance(0.1) ? flags.fin : 0));
    }
  }
}
