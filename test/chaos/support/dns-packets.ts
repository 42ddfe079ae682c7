/** Generates DNS packets for fuzzing by mutating the recorded queries. */
import { readdirSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import type { FuzzRandom } from '../../helpers/fuzz/fuzz.ts';

const fixtures = resolve(import.meta.dirname, '../../fixtures/golden');

interface Registration {
  readonly method?: string;
  readonly path: string;
  readonly body: unknown;
}
interface Recording {
  readonly setup?: readonly Registration[];
  readonly cases: readonly { readonly query: object }[];
}
interface Runner {
  readonly buildQuery: (query: object, id: number) => Buffer;
}

const { buildQuery } = (await import(join(import.meta.dirname, '../../golden/replay/replay-dns.mjs'))) as Runner;
const read = (file: string): Recording => JSON.parse(readFileSync(join(fixtures, 'dns', file), 'utf8')) as Recording;

/** All DNS queries of the recordings. */
export const recordedQueries: readonly Buffer[] = readdirSync(join(fixtures, 'dns')).flatMap((file) =>
  read(file).cases.map(({ query }) => buildQuery(query, 0)),
);

/** The service registrations that most of the recorded queries look up. */
export const registrations: readonly Registration[] = ['names.json', 'limits-hundred.json'].flatMap(
  (file) => read(file).setup ?? [],
);

const types = [1, 2, 5, 6, 12, 15, 16, 28, 33, 35, 41, 251, 252, 255, 0, 65_535];
const labels = [
  'web',
  'v1',
  '_web',
  '_tcp',
  'service',
  'node',
  'query',
  'connect',
  'ingress',
  'addr',
  'dc1',
  'consul',
].concat([
  'in-addr',
  'ip6',
  'arpa',
  '1',
  '127',
  '0a010001',
  'n1',
  'WeB',
  '*',
  '\\',
  'x'.repeat(63),
  '\0',
  '\u00ff',
  'a.b',
]);

/** Returns a random packet. Some are valid, so that response generation is exercised too. */
export function fuzzPacket(random: FuzzRandom): Buffer {
  const packet = random.chance(0.3) ? randomQuery(random) : Buffer.from(random.pick(recordedQueries));
  if (random.chance(0.15)) return packet;
  if (random.chance(0.02)) return Buffer.from(random.bytes(random.integer(600)));
  if (random.chance(0.1) && packet.length >= 12) {
    // Write a section count that does not match the content.
    packet.writeUInt16BE(random.pick([0, 1, 2, 255, 65_535]), 4 + 2 * random.integer(4));
    return packet;
  }
  if (random.chance(0.1) && packet.length >= 16) {
    // Write a compression pointer that points to itself, forward, backward or beyond the end.
    packet.writeUInt16BE(
      0xc000 | random.pick([12, 0, 13, 14, packet.length, 0x3fff]),
      12 + random.integer(packet.length - 14),
    );
    return packet;
  }
  return random.mutated(packet);
}

/** Builds a query from labels that are typical of Consul names. */
function randomQuery(random: FuzzRandom): Buffer {
  const parts = Array.from({ length: 1 + random.integer(7) }, () => random.pick(labels));
  if (random.chance(0.8)) parts.push('consul');
  const name = parts
    .map((label) => Buffer.from(label, 'latin1'))
    .map((label) => Buffer.concat([Buffer.of(label.length), label]));
  const head = Buffer.from([
    0,
    0,
    random.pick([0, 1, 1, 1, 0x81, 0x28]),
    random.pick([0, 0, 0x20, 0x80]),
    0,
    1,
    0,
    0,
    0,
    0,
    0,
    0,
  ]);
  const end = Buffer.from([0, 0, 0, 0, random.pick([1, 1, 1, 3, 255, 0])]);
  end.writeUInt16BE(random.pick(types), 1);
  const question = Buffer.concat([head, ...name, end]);
  if (random.chance(0.7)) return question;
  question.writeUInt16BE(1, 10);
  const size = random.pick([0, 512, 1_232, 4_096, 65_535]);
  return Buffer.concat([
    question,
    Buffer.from([0, 0, 41, size >> 8, size & 0xff, 0, random.pick([0, 0, 1]), random.pick([0, 0x80]), 0, 0, 0]),
  ]);
}
