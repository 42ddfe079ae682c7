// Fuzzes a gossip member with mutated packets and streams, both plain and encrypted. It must keep responding and must
// not crash, leak memory or block its event loop. PORTOLAN_FUZZ=1000000 sends ten million packets.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setImmediate as turn } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { describe, expect, test } from 'vitest';
import { createSerf, Keyring, lanProfile, type Serf } from '../../src/cluster/gossip/index.ts';
import { encrypt } from '../../src/cluster/gossip/memberlist/wire/encryption.ts';
import { addCrc, compressMessage, makeCompound } from '../../src/cluster/gossip/memberlist/wire/framing.ts';
import {
  ack,
  decodeBody,
  encodeMessage,
  messageType,
  ping,
} from '../../src/cluster/gossip/memberlist/wire/messages.ts';
import { openPacket, type Security } from '../../src/cluster/gossip/memberlist/wire/packet.ts';
import {
  encodeMessage as encodeSerf,
  messageType as serfType,
  userEvent,
} from '../../src/cluster/gossip/serf/messages.ts';
import type {
  DatagramNetwork,
  SocketAddress,
  Logger,
  Stream,
  StreamEvents,
  StreamNetwork,
} from '../../src/base/interfaces/index.ts';
import { SystemClock } from '../../src/platform/system-clock.ts';
import { SystemRandom } from '../../src/platform/system-random.ts';
import { silentLogger } from '../helpers/logger.ts';
import {
  FuzzRandom,
  expectStableHeap,
  fuzzLimitMs,
  fuzzRequests,
  fuzzSeed,
  internalErrorPattern,
} from '../helpers/fuzz/fuzz.ts';
import { silentMetrics } from '../helpers/metrics.ts';

/** The number of packets in each of the two test runs: one without gossip encryption and one with it. */
const packets = fuzzRequests * 5;
/** The number of packets that Node.js reads from a socket before it serves timers and other sockets. */
const packetsPerIteration = 32;
/** One input in every `streamShare` is a TCP stream instead of a packet. */
const streamShare = 50;
/** The maximum CPU time of one event loop iteration (ms). An iteration takes under 25 ms. */
const iterationLimitMs = 250;
/** Runs with at least this many packets print their progress. */
const longRun = 1_000_000;
const rounds = 10;
const key = new Uint8Array(16).fill(5);
const noBytes = new Uint8Array();
const memberEndpoint: SocketAddress = { address: '10.0.0.1', port: 7946 };
/** The number of different source addresses from which the mutated packets come. */
const senders = 16;
const honest: SocketAddress = { address: '10.0.9.9', port: 7946 };

setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc') as () => void;

interface Vector {
  readonly transport: 'udp' | 'tcp';
  readonly hex: string;
  readonly keys?: readonly { readonly hex: string }[];
  readonly decoded: { readonly encryption?: { readonly plainHex: string } };
}

const vectors = ['memberlist-udp', 'memberlist-tcp', 'encryption', 'serf-messages'].flatMap(
  (name) =>
    JSON.parse(readFileSync(join(import.meta.dirname, `../fixtures/gossip/${name}.json`), 'utf8')) as readonly Vector[],
);
/** Recorded packets and streams without their encryption. */
const recorded = (transport: 'udp' | 'tcp'): readonly Uint8Array[] =>
  vectors
    .filter((vector) => vector.transport === transport)
    .map(({ hex, decoded }) => Buffer.from(decoded.encryption?.plainHex ?? hex, 'hex'));
const wholePackets = recorded('udp');
const streams = recorded('tcp');
const plainSecurity: Security = { keyring: undefined, verifyIncoming: false, verifyOutgoing: false, label: noBytes };
/**
 * The gossip messages extracted from the recorded packets. They are also mutated on their own, because the message
 * parser is never reached when the packet's checksum or compression is corrupt.
 */
const messages = wholePackets.flatMap((packet) => {
  const found: Uint8Array[] = [];
  openPacket(
    packet,
    plainSecurity,
    (type, body) => found.push(Buffer.concat([Buffer.of(type), body])),
    () => {},
  );
  return found;
});

/** Returns the CPU time of the main thread (ms), which does not depend on other load. */
function threadMs(): number {
  return Number(readFileSync(`/proc/self/task/${process.pid}/schedstat`, 'utf8').split(' ')[0]) / 1e6;
}

/** A fake network with one member, into which the test injects packets and streams. */
class FakeNetwork {
  onPacket: (packet: Uint8Array, from: SocketAddress) => void = () => {};
  onStream: (stream: Stream) => void = () => {};
  /** Receives the packets that the member sends to the well-behaved peer. */
  onResponse: (packet: Uint8Array) => void = () => {};
  readonly datagrams: DatagramNetwork = {
    bind: async (local, onPacket) => {
      this.onPacket = onPacket;
      return {
        local,
        send: (packet, to) => {
          if (to.address === honest.address) this.onResponse(packet);
        },
        close() {},
      };
    },
  };
  readonly streams: StreamNetwork = {
    connect: () => Promise.reject(new Error('connection refused')),
    listen: async (local, onStream) => {
      this.onStream = onStream;
      return { local, close: async () => {} };
    },
  };

  /** Simulates a peer that connects, sends these chunks and half-closes. */
  connect(pieces: readonly Uint8Array[], remote: SocketAddress): void {
    let events: StreamEvents | undefined;
    let isClosed = false;
    const close = (): void => {
      if (isClosed) return;
      isClosed = true;
      queueMicrotask(() => events?.onClose(null));
    };
    this.onStream({
      local: memberEndpoint,
      remote,
      queuedBytes: 0,
      subscribe: (given) => (events = given),
      write: () => true,
      pause() {},
      resume() {},
      end: close,
      destroy: close,
    });
    for (const piece of pieces) if (!isClosed) events?.onData(piece);
    if (!isClosed) events?.onEnd();
  }
}

class Fuzzer {
  readonly #random: FuzzRandom;
  readonly #keyring: Keyring | undefined;

  constructor(random: FuzzRandom, keyring: Keyring | undefined) {
    this.#random = random;
    this.#keyring = keyring;
  }

  packet(): Uint8Array {
    const random = this.#random;
    return this.#sealed(random.chance(0.3) ? random.mutated(random.pick(wholePackets)) : this.#wrapped());
  }

  stream(): readonly Uint8Array[] {
    const random = this.#random;
    const plain = random.chance(0.9) ? random.mutated(random.pick(streams)) : random.pick(streams);
    let stream: Uint8Array = random.chance(0.2) && plain.length > 0 ? compressMessage(plain) : plain;
    if (this.#keyring !== undefined && random.chance(0.8)) {
      const header = Buffer.alloc(5);
      header[0] = messageType.encrypt;
      header.writeUInt32BE(stream.length + 29, 1);
      stream = Buffer.concat([header, encrypt(1, key, random.bytes(12), stream, header)]);
    }
    const cut = random.integer(stream.length + 1);
    return [stream.subarray(0, cut), stream.subarray(cut)];
  }

  /** Returns a packet whose messages are mutated but whose framing, compression and checksum are valid. */
  #wrapped(): Uint8Array {
    const random = this.#random;
    const parts = Array.from({ length: 1 + random.integer(3) }, () => {
      const message = random.pick(messages);
      return random.chance(0.7) ? random.mutated(message) : message;
    }).filter(({ length }) => length > 0);
    if (parts.length === 0) return noBytes;
    let packet = parts.length === 1 ? parts[0]! : makeCompound(parts);
    if (random.chance(0.1)) packet = compressMessage(packet);
    return random.chance(0.2) ? addCrc(packet) : packet;
  }

  #sealed(packet: Uint8Array): Uint8Array {
    if (this.#keyring === undefined || this.#random.chance(0.2)) return packet;
    const sealed = encrypt(this.#random.chance(0.1) ? 0 : 1, key, this.#random.bytes(12), packet, noBytes);
    if (this.#random.chance(0.05)) sealed[this.#random.integer(sealed.length)]! ^= 1;
    return sealed;
  }
}

/** Returns a logger that collects the lines that indicate an internal error. */
function watchingLogger(internalErrors: string[]): Logger {
  const watch = (message: string, fields: object = {}): void => {
    const text = `${message} ${Object.values(fields).map(String).join(' ')}`;
    if (internalErrorPattern.test(text)) internalErrors.push(text);
  };
  const logger: Logger = { ...silentLogger, debug: watch, info: watch, warn: watch, error: watch, named: () => logger };
  return logger;
}

async function startMember(
  network: FakeNetwork,
  keyring: Keyring | undefined,
  logger: Logger,
  onUser: (name: string) => void,
) {
  const serf: Serf = createSerf({
    nodeName: 'subject',
    tags: { role: 'web' },
    bind: memberEndpoint,
    profile: lanProfile,
    ...(keyring === undefined ? {} : { keyring }),
    onEvent: (event) => {
      if (event.type === 'user') onUser(event.name);
      if (event.type === 'query') event.respond(noBytes);
    },
    clock: new SystemClock(),
    random: new SystemRandom(),
    datagrams: network.datagrams,
    streams: network.streams,
    logger,
    metrics: silentMetrics,
  });
  await serf.start();
  return serf;
}

const sealedFor = (keyring: Keyring | undefined, packet: Uint8Array, random: FuzzRandom): Uint8Array =>
  keyring === undefined ? packet : encrypt(1, key, random.bytes(12), packet, noBytes);

describe.each([
  ['plain', undefined],
  ['encrypted', new Keyring([key])],
] as const)('a gossip member (%s)', (kind, keyring) => {
  test('the member survives mutated packets and streams', { timeout: fuzzLimitMs }, async () => {
    const random = new FuzzRandom(fuzzSeed);
    const network = new FakeNetwork();
    const internalErrors: string[] = [];
    const serf = await startMember(network, keyring, watchingLogger(internalErrors), () => {});
    const fuzzer = new Fuzzer(random, keyring);
    const security: Security = { keyring, verifyIncoming: true, verifyOutgoing: true, label: noBytes };
    let acknowledged = -1;
    network.onResponse = (packet) =>
      openPacket(
        packet,
        security,
        (type, body) => {
          if (type === messageType.ack) acknowledged = decodeBody(ack, body).SeqNo;
        },
        () => {},
      );
    const heaps: number[] = [];
    const longest = { ms: 0, at: 0 };
    let sequence = 0;
    /** Delivers the inputs in one event loop iteration, and returns its CPU time (ms). */
    const deliver = async (inputs: readonly (() => void)[]): Promise<number> => {
      const startMs = threadMs();
      for (const input of inputs) input();
      // A valid ping must be acknowledged immediately, even during the fuzzing.
      const request = { SeqNo: ++sequence, Node: 'subject', SourceAddr: null, SourcePort: 0, SourceNode: '' };
      network.onPacket(sealedFor(keyring, encodeMessage(messageType.ping, ping, request), random), honest);
      if (acknowledged !== sequence) throw new Error(`ping ${sequence} was not acknowledged; seed ${fuzzSeed}`);
      await turn();
      return threadMs() - startMs;
    };
    for (let round = 0; round < rounds; round++) {
      for (let sent = 0; sent < packets / rounds; sent += packetsPerIteration) {
        const inputs = Array.from({ length: packetsPerIteration }, () => {
          const from = { address: `10.0.1.${random.integer(senders)}`, port: memberEndpoint.port };
          if (random.integer(streamShare) === 0) {
            const stream = fuzzer.stream();
            return () => network.connect(stream, from);
          }
          const packet = fuzzer.packet();
          return () => network.onPacket(packet, from);
        });
        const firstMs = await deliver(inputs);
        // Compilation or garbage collection can make any iteration slow once, but a slow input is slow again.
        const tookMs = firstMs < iterationLimitMs ? firstMs : await deliver(inputs);
        if (tookMs > longest.ms) Object.assign(longest, { ms: tookMs, at: sequence });
      }
      collect();
      heaps.push(process.memoryUsage().heapUsed);
      if (packets >= longRun)
        console.log(
          `gossip fuzz, ${kind}: round ${round + 1} of ${rounds}, longest iteration ${longest.ms.toFixed(1)} ms`,
        );
    }
    console.log(
      `gossip fuzz, ${kind}: ${packets} packets and streams, ${serf.members().length} members, longest iteration ` +
        `${longest.ms.toFixed(1)} ms, heap ${heaps.map((bytes) => (bytes / 2 ** 20).toFixed(0)).join(' ')} MB; seed ${fuzzSeed}`,
    );
    expect(internalErrors.slice(0, 3), `seed ${fuzzSeed}`).toEqual([]);
    expect(serf.state).toBe('alive');
    expect(longest.ms, `iteration ${longest.at}, seed ${fuzzSeed}`).toBeLessThan(iterationLimitMs);
    expectStableHeap(heaps);
    await serf.shutdown();
  });

  test('the member receives messages from other peers while one peer floods it', async () => {
    const random = new FuzzRandom(fuzzSeed);
    const network = new FakeNetwork();
    const received: string[] = [];
    const serf = await startMember(network, keyring, silentLogger, (name) => received.push(name));
    const event = (name: string, lTime: number): Uint8Array =>
      Buffer.concat([
        Buffer.of(messageType.user),
        encodeSerf(serfType.userEvent, userEvent, { LTime: lTime, Name: name, Payload: null, CC: false }),
      ]);
    const flood = sealedFor(
      keyring,
      makeCompound(Array.from({ length: 20 }, (_, i) => event(`flood ${i}`, 1))),
      random,
    );
    for (let i = 0; i < 100; i++) {
      // Send far more flood messages than the member's receive queue holds, and then the message that must arrive.
      for (let copy = 0; copy < 200; copy++)
        network.onPacket(flood, { address: '10.0.1.1', port: memberEndpoint.port });
      network.onPacket(sealedFor(keyring, event(`honest ${i}`, i + 2), random), honest);
      for (let turns = 0; turns < 20 && !received.includes(`honest ${i}`); turns++) {
        await new Promise((resolve) => setTimeout(resolve, 1));
      }
    }
    expect(received.filter((name) => name.startsWith('honest')).length).toBe(100);
    await serf.shutdown();
  });
});
