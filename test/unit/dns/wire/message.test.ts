import packet, { type Answer } from 'dns-packet';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { messageSize, writeMessage } from '../../../../src/dns/wire/message-writer.ts';
import { parseQuery, recordType, type ResourceRecord } from '../../../../src/dns/wire/message.ts';
import { parseName } from '../../../../src/dns/wire/name.ts';
import {
  addressRecord,
  cnameRecord,
  metaRecords,
  ptrRecord,
  soaRecord,
  srvRecord,
} from '../../../../src/dns/wire/records.ts';
import { parseIpBytes } from '../../../../src/base/lib/index.ts';

const header = (flags: number, counts: readonly [number, number, number, number]): Buffer => {
  const bytes = Buffer.alloc(12);
  [0xbeef, flags, ...counts].forEach((value, i) => bytes.writeUInt16BE(value, 2 * i));
  return bytes;
};
const question = Buffer.concat([Buffer.from(parseName('n.consul').wire), Buffer.from('00010001', 'hex')]);

describe('parsing a packet', () => {
  test.each([
    ['only 11 bytes long', Buffer.alloc(11)],
    ['a response', Buffer.concat([header(0x8000, [1, 0, 0, 0]), question])],
  ])('a packet is ignored if it is %s', (_, bytes) => {
    expect(parseQuery(bytes).kind).toBe('ignore');
  });

  test.each([
    ['no question', Buffer.concat([header(0x0100, [0, 0, 0, 0]), question]), 0x8101],
    ['two questions', Buffer.concat([header(0x0100, [2, 0, 0, 0]), question, question]), 0x8101],
    ['two answers', Buffer.concat([header(0x0100, [1, 2, 0, 0]), question]), 0x8101],
    ['two authority records', Buffer.concat([header(0x0100, [1, 0, 2, 0]), question]), 0x8101],
    ['three additional records', Buffer.concat([header(0x0100, [1, 0, 0, 3]), question]), 0x8101],
    ['a truncated question', Buffer.concat([header(0x0000, [1, 0, 0, 0]), question.subarray(0, -1)]), 0x8001],
    ['a truncated record', Buffer.concat([header(0x0000, [1, 0, 0, 1]), question, Buffer.of(0, 0, 41)]), 0x8001],
    ['a short subnet option', withOption('000800020001'), 0x8001],
    ['opcode UPDATE', Buffer.concat([header(0x2900, [1, 0, 0, 0]), question]), 0xa904],
  ])('a packet with %s gets a header-only error response', (_, bytes, flags) => {
    const received = parseQuery(bytes);
    if (received.kind !== 'reject') throw new Error(`it is ${received.kind}`);
    expect(received.reply).toHaveLength(12);
    expect(received.reply.readUInt16BE(0)).toBe(bytes.readUInt16BE(0));
    expect(received.reply.readUInt16BE(2)).toBe(flags);
    expect(received.reply.subarray(4)).toEqual(Buffer.alloc(8));
  });

  test('a query is accepted even if it has fewer records than its header declares, or has trailing bytes', () => {
    const message = Buffer.concat([header(0, [1, 0, 0, 0]), question]);
    const overcounted = parseQuery(Buffer.concat([header(0, [1, 1, 1, 2]), question]));
    const longer = parseQuery(Buffer.concat([message, Buffer.from('junk')]));
    expect(overcounted.kind).toBe('query');
    if (longer.kind !== 'query') throw new Error(`it is ${longer.kind}`);
    expect(longer.query.packet).toEqual(message);
  });

  test('the client subnet is parsed and masked to its prefix', () => {
    const received = parseQuery(withOption('0008000700011500c63364'));
    if (received.kind !== 'query') throw new Error(`it is ${received.kind}`);
    expect(received.query.edns).toEqual({
      udpSize: 1232,
      clientSubnet: { family: 1, sourcePrefix: 21, address: Uint8Array.of(0xc6, 0x33, 0x60) },
    });
  });
});

function withOption(hex: string): Buffer {
  const option = Buffer.from(hex, 'hex');
  const opt = Buffer.from('00002904d000000000', 'hex');
  const length = Buffer.of(0, option.length);
  return Buffer.concat([header(0, [1, 0, 0, 1]), question, opt, length, option]);
}

const soa = { refresh: 1, retry: 2, expire: 3, minTtl: 4 };
const owner = parseName('Web.service.consul');
const target = parseName('n1.node.dc1.consul');
const records: ResourceRecord[] = [
  addressRecord(null, 5, Uint8Array.of(10, 0, 0, 1)),
  srvRecord(5, 1, 80, target),
  addressRecord(target, 5, Uint8Array.of(10, 0, 0, 2)),
  cnameRecord(owner, 5, target),
  ptrRecord(null, target),
  soaRecord('consul.', soa, 1_700_000_000),
  ...metaRecords(target, 5, { a: 'b' }, () => undefined),
];

describe('encoding', () => {
  const write = (compress: boolean): Buffer =>
    writeMessage(
      7,
      0x8400,
      { name: owner, type: recordType.ANY, class: 1 },
      { answer: records, authority: [], additional: [] },
      { compress },
    );

  test.each([true, false])('an independent decoder reads what was written (compressed: %s)', (compress) => {
    const decoded = packet.decode(write(compress));
    expect(decoded.questions).toEqual([{ name: 'Web.service.consul', type: 'ANY', class: 'IN' }]);
    expect(decoded.answers!.map((answer) => `${answer.name} ${answer.type}`)).toEqual([
      'Web.service.consul A',
      'Web.service.consul SRV',
      'n1.node.dc1.consul A',
      'Web.service.consul CNAME',
      'Web.service.consul PTR',
      'consul SOA',
      'n1.node.dc1.consul TXT',
    ]);
    expect(decoded.answers![1]).toMatchObject({
      data: { priority: 1, weight: 1, port: 80, target: 'n1.node.dc1.consul' },
    });
    expect(decoded.answers![5]).toMatchObject({ data: { mname: 'ns.consul', rname: 'hostmaster.consul', minimum: 4 } });
  });

  test('names are compressed except for SRV targets, and a later name can point to an SRV target', () => {
    const message = write(true);
    // The offset covers the header, the question, the A record and the SRV record with its uncompressed target.
    const srvEnd = 12 + 24 + 16 + (12 + 6 + 20);
    expect(message.subarray(srvEnd - 20, srvEnd)).toEqual(Buffer.from(target.wire));
    expect(message.readUInt16BE(srvEnd)).toBe(0xc000 | (srvEnd - 20));
    expect(message.length).toBeLessThan(write(false).length);
  });

  test('messageSize returns the encoded size, or Infinity above the limit', () => {
    const queried = { name: owner, type: recordType.ANY, class: 1 };
    const sections = { answer: records, authority: [], additional: [] };
    for (const compress of [true, false]) {
      const { length } = write(compress);
      expect(messageSize(queried, sections, compress, length)).toBe(length);
      expect(messageSize(queried, sections, compress, length - 1)).toBe(Infinity);
    }
  });

  test('any message round-trips through an independent decoder', { tags: 'ci' }, async () => {
    const text = fc
      .array(fc.stringMatching(/^[a-zA-Z0-9-]{1,12}$/), { minLength: 1, maxLength: 5 })
      .map((labels) => labels.join('.'));
    const record: fc.Arbitrary<readonly [ResourceRecord, Answer]> = fc.oneof(
      fc.tuple(text, fc.ipV4()).map(([name, data]) => {
        const written = addressRecord(parseName(name), 1, parseIpBytes(data)!);
        return [written, { name, type: 'A' as const, ttl: 1, data }] as const;
      }),
      fc
        .tuple(text, text)
        .map(
          ([name, data]) =>
            [cnameRecord(parseName(name), 2, parseName(data)), { name, type: 'CNAME' as const, ttl: 2, data }] as const,
        ),
      fc.tuple(text, text, fc.nat(65_535)).map(([name, target, port]) => {
        const written = { ...srvRecord(3, 1, port, parseName(target)), owner: parseName(name) };
        return [
          written,
          { name, type: 'SRV' as const, ttl: 3, data: { priority: 1, weight: 1, port, target } },
        ] as const;
      }),
    );
    const section = fc.array(record, { maxLength: 20 });
    await fc.assert(
      fc.property(text, section, section, section, fc.boolean(), (queried, answer, authority, additional, compress) => {
        const written = (all: readonly (readonly [ResourceRecord, Answer])[]): ResourceRecord[] => all.map(([r]) => r);
        const sections = { answer: written(answer), authority: written(authority), additional: written(additional) };
        const question = { name: parseName(queried), type: 1, class: 1 };
        const decoded = packet.decode(writeMessage(9, 0x8180, question, sections, { compress }));
        expect(decoded.questions).toEqual([{ name: queried, type: 'A', class: 'IN' }]);
        const read = [decoded.answers, decoded.authorities, decoded.additionals];
        for (const [i, all] of [answer, authority, additional].entries()) {
          expect(read[i]).toMatchObject(all.map(([, r]) => r));
        }
      }),
      { numRuns: 300 },
    );
  });

  test('a message longer than 65535 bytes is rejected', () => {
    const answer = Array.from({ length: 5000 }, () => addressRecord(null, 0, Uint8Array.of(1, 2, 3, 4)));
    const queried = { name: owner, type: 1, class: 1 };
    expect(() => writeMessage(1, 0, queried, { answer, authority: [], additional: [] }, { compress: true })).toThrow(
      'longer than 65535',
    );
  });
});

describe('node metadata', () => {
  test.each([
    ['plain', 'value', 'plain=value'],
    ['k=v', 'a=b', 'k`=v=a=b'],
    ['`tick', 'x`y', '``tick=x``y'],
    ['  lead', 'v', '` ` lead=v'],
    ['trail ', 'v', 'trail` =v'],
    ['a b', '', 'a b='],
    ['RFC1035-raw', 'just `text', 'just `text'],
  ])('the metadata pair %j = %j is written as %j', (key, value, text) => {
    const [record] = metaRecords(null, 0, { [key]: value }, () => undefined);
    expect(Buffer.from(record!.head).toString('latin1')).toBe(String.fromCharCode(text.length) + text);
  });

  test('a TXT string is limited to 255 bytes', () => {
    const omitted: string[] = [];
    const meta = { j: 'x'.repeat(253), k: 'x'.repeat(254) };
    expect(metaRecords(null, 0, meta, ({ message }) => omitted.push(message))).toHaveLength(1);
    expect(omitted).toEqual([expect.stringContaining('255 bytes')]);
  });
});
