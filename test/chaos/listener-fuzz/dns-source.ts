/** Inputs for the DNS port, over UDP and TCP. */
import { fuzzPacket } from '../support/dns-packets.ts';
import type { FuzzRandom } from '../../helpers/fuzz/fuzz.ts';
import type { Cluster } from './cluster.ts';
import { exchange, type Input, openTcp, sendDatagram, type Source } from './input.ts';
import { repetitiveText } from './templates.ts';

/** The forms of the names that the agent serves. Text replaces the `*`. */
const names = ['*.service', '*.consul.service', '_*._tcp.service', '*.node', '*.query', '*.addr', '*.connect', '*']
  .map((name) => `${name}.consul`)
  .concat('consul.service.*.consul', '*.in-addr.arpa', '*.ip6.arpa', '*');
const recordTypes = [1, 2, 6, 12, 16, 28, 33, 255];
const labelBytesMax = 63;
const messageBytesMax = 65_535;

export class DnsSource implements Source {
  readonly #cluster: Cluster;
  readonly #random: FuzzRandom;

  constructor(cluster: Cluster, random: FuzzRandom) {
    this.#cluster = cluster;
    this.#random = random;
  }

  *sweep(): Iterable<Input> {
    for (const name of names) for (const length of [60, 170, 60_000]) yield this.#input(this.#query(name, length));
  }

  next(): Input {
    const random = this.#random;
    if (random.chance(0.5)) return this.#input(fuzzPacket(random));
    return this.#input(this.#query(random.pick(names), random.pick([60, 170, 170, 60_000])));
  }

  /** Builds a query with repetitive text in its name and in an EDNS option. */
  #query(pattern: string, lengthMax: number): Buffer {
    const random = this.#random;
    const name = pattern.replace('*', () => repetitiveText(random, lengthMax));
    const labels = name.split('.').flatMap((label) => {
      const bytes = Buffer.from(label);
      return Array.from({ length: Math.ceil(bytes.length / labelBytesMax) }, (_, at) => {
        const part = bytes.subarray(at * labelBytesMax, (at + 1) * labelBytesMax);
        return Buffer.concat([Buffer.of(part.length), part]);
      });
    });
    const option = Buffer.from(repetitiveText(random, random.pick([8, 4000])));
    const words = (...values: number[]): Buffer => Buffer.from(Uint16Array.from(values).buffer).swap16();
    return Buffer.concat([
      ...[words(1, 0x100, 1, 0, 0, 1), Buffer.concat(labels), Buffer.of(0), words(random.pick(recordTypes), 1)],
      ...[Buffer.of(0), words(41, 4096, 0, 0, option.length + 4, random.pick([8, 10, 12]), option.length), option],
    ]);
  }

  #input(packet: Buffer): Input {
    const description = `${packet.toString('hex', 0, 120)} (${packet.length} bytes)`;
    if (this.#random.chance(0.6)) {
      return { kind: 'DNS over UDP', description, send: ({ ports }) => sendDatagram(this.#cluster, ports.dns, packet) };
    }
    const message = packet.subarray(0, messageBytesMax);
    const frame = Buffer.concat([Buffer.of(message.length >> 8, message.length & 0xff), message]);
    const copies = message.length < 1000 ? this.#random.pick([1, 1, 1, 50]) : 1;
    const bytes = Buffer.concat(Array.from({ length: copies }, () => frame));
    return {
      kind: 'DNS over TCP',
      description: `${copies} times ${description}`,
      send: async ({ ports }) => (await exchange(openTcp(ports.dns), bytes)).length > 0,
    };
  }
}
