import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import type { MutableSections } from '../../../../src/dns/response.ts';
import { messageSize } from '../../../../src/dns/wire/message-writer.ts';
import { recordType } from '../../../../src/dns/wire/message.ts';
import { parseName } from '../../../../src/dns/wire/name.ts';
import { addressRecord, cnameRecord, metaRecords, srvRecord } from '../../../../src/dns/wire/records.ts';
import {
  type LimitedQuestion,
  limitSections,
  usefulRecordsMax,
  type Transport,
} from '../../../../src/dns/wire/truncate.ts';

const plain = { udpAnswerLimit: 3, disableCompression: false };
const question = (type: number, udpSize?: number): LimitedQuestion => ({
  name: parseName('big.service.consul'),
  type,
  class: 1,
  edns: udpSize === undefined ? null : { udpSize, clientSubnet: null },
});
const addresses = (count: number): MutableSections => ({
  answer: Array.from({ length: count }, (_, i) => addressRecord(null, 0, Uint8Array.of(10, 0, i >> 8, i & 0xff))),
  authority: [],
  additional: [],
});
const services = (count: number, meta = false): MutableSections => {
  const sections: MutableSections = { answer: [], authority: [], additional: [] };
  for (let i = 0; i < count; i++) {
    const target = parseName(`a-long-name-of-a-node-${i}.node.dc1.consul`);
    sections.answer.push(srvRecord(0, 1, i, target));
    sections.additional.push(addressRecord(target, 0, Uint8Array.of(10, 0, i >> 8, i & 0xff)));
    if (meta) sections.additional.push(...metaRecords(target, 0, { text: 'x'.repeat(200) }, () => undefined));
  }
  return sections;
};

describe('limits', () => {
  test.each<[string, Transport, number | undefined, number, number]>([
    ['UDP without EDNS uses udp_answer_limit', 'udp', undefined, 3, 3],
    ['an EDNS size of 512 bytes is treated like no EDNS', 'udp', 512, 3, 3],
    ['UDP without EDNS has at most 8 records, regardless of the configured limit', 'udp', undefined, 100, 8],
    ['a limit of 0 removes all records', 'udp', undefined, 0, 0],
    ['an EDNS size of 513 bytes limits by size instead of by count', 'udp', 513, 3, 29],
    ['an EDNS size of 4096 bytes fits 253 records', 'udp', 4096, 3, 253],
    ['TCP fits all 4,000 records', 'tcp', undefined, 3, 4000],
  ])('the number of address records is limited correctly: %s', (_, transport, udpSize, udpAnswerLimit, kept) => {
    const sections = addresses(4000);
    const trimmed = limitSections(transport, question(recordType.A, udpSize), sections, { ...plain, udpAnswerLimit });
    expect(sections.answer).toHaveLength(kept);
    expect(trimmed).toBe(kept < 4000);
  });

  test('TCP carries at most 4096 records, 1024 SRV records, and 65523 bytes', { tags: 'ci' }, () => {
    const many = addresses(5000);
    expect(limitSections('tcp', question(recordType.A), many, plain)).toBe(true);
    // At 16 bytes per record, the size limit is reached before the limit of 4096 records.
    expect(many.answer).toHaveLength(Math.floor((65_523 - 36) / 16));
    const srv = services(1100);
    srv.additional = [];
    expect(limitSections('tcp', question(recordType.SRV), srv, plain)).toBe(true);
    expect(srv.answer.length).toBeLessThanOrEqual(1024);
    expect(messageSize(question(recordType.SRV), srv, true, 65_535)).toBeLessThanOrEqual(65_523);
  });

  test.each<[Transport, number, number | undefined]>([
    ['udp', recordType.A, undefined],
    ['udp', recordType.A, 513],
    ['udp', recordType.A, 4096],
    ['udp', recordType.SRV, 1232],
    ['tcp', recordType.A, undefined],
    ['tcp', recordType.SRV, undefined],
  ])(
    'records beyond usefulRecordsMax do not change the truncated response (%s, type %i, EDNS size %s)',
    { tags: 'ci' },
    (transport, type, udpSize) => {
      const build = type === recordType.SRV ? services : addresses;
      const limited = (count: number): MutableSections => {
        const sections = build(count);
        expect(limitSections(transport, question(type, udpSize), sections, plain)).toBe(true);
        return sections;
      };
      expect(limited(usefulRecordsMax(transport, question(type, udpSize), 3))).toEqual(limited(6000));
    },
  );

  test('one record is kept even if it is too long', () => {
    const sections = services(4);
    const longName = parseName(Array.from({ length: 4 }, () => 'w'.repeat(60)).join('.'));
    sections.answer = sections.answer.map(() => srvRecord(0, 1, 1, longName));
    sections.additional = [addressRecord(longName, 0, Uint8Array.of(1, 1, 1, 1))];
    expect(limitSections('udp', question(recordType.SRV), sections, plain)).toBe(true);
    expect(sections.answer).toHaveLength(1);
  });

  test('truncation reduces the additional section to the CNAME and one address of each SRV target', () => {
    const sections = services(4, true);
    const [first] = sections.answer;
    const target = first!.names[0]!;
    const other = parseName('db.example.test');
    sections.additional = [
      cnameRecord(target, 0, other),
      addressRecord(other, 0, Uint8Array.of(1, 1, 1, 1)),
      addressRecord(other, 0, Uint8Array.of(2, 2, 2, 2)),
      ...metaRecords(target, 0, { a: 'b' }, () => undefined),
    ];
    const expected = sections.additional.slice(0, 2);
    expect(limitSections('udp', question(recordType.SRV), sections, { ...plain, udpAnswerLimit: 1 })).toBe(true);
    expect(sections.answer).toEqual([first]);
    expect(sections.additional).toEqual(expected);
  });

  test('truncation keeps a CNAME chain and its first address, unless udp_answer_limit is 0', () => {
    const names = ['a.example', 'b.example', 'c.example', 'd.example'].map(parseName);
    const chain = names.map((name, i) => cnameRecord(names[i - 1] ?? null, 0, name));
    const answer = [...chain, ...addresses(5).answer];
    const whole: MutableSections = { answer, authority: [], additional: [] };
    expect(limitSections('udp', question(recordType.A), whole, plain)).toBe(true);
    expect(whole.answer).toEqual(answer.slice(0, 5));
    limitSections('udp', question(recordType.A), whole, { ...plain, udpAnswerLimit: 0 });
    expect(whole.answer).toEqual([]);
  });

  test('truncation terminates even if the additional section has a CNAME loop', () => {
    const sections = services(2);
    const target = sections.answer[0]!.names[0]!;
    sections.additional = [cnameRecord(target, 0, target)];
    limitSections('udp', question(recordType.SRV), sections, { ...plain, udpAnswerLimit: 1 });
    expect(sections.additional).toHaveLength(1);
  });

  test('a response that fits is unchanged, and a truncated response fits', async () => {
    await fc.assert(
      fc.property(
        fc.nat(60),
        fc.boolean(),
        fc.option(fc.nat(8000)),
        fc.nat(10),
        fc.boolean(),
        fc.constantFrom<Transport>('udp', 'tcp'),
        (count, meta, udpSize, udpAnswerLimit, disableCompression, transport) => {
          const sections = services(count, meta);
          const srvQuestion = question(recordType.SRV, udpSize ?? undefined);
          const before = sections.answer;
          const additional = sections.additional;
          const trimmed = limitSections(transport, srvQuestion, sections, { udpAnswerLimit, disableCompression });
          expect(sections.answer).toEqual(before.slice(0, sections.answer.length));
          if (!trimmed && sections.answer.length === before.length) {
            expect([additional.length, count]).toContain(sections.additional.length);
          }
          const limit = transport === 'tcp' ? 65_523 : Math.max(512, udpSize ?? 0) - 7;
          const size = messageSize(srvQuestion, sections, !disableCompression, 65_535);
          if (sections.answer.length > 1) expect(size).toBeLessThanOrEqual(limit);
        },
      ),
    );
  });
});
