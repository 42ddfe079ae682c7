import { expect, test } from 'vitest';
import { parseName } from '../../../../src/dns/wire/name.ts';
import { metaRecords, srvRecord } from '../../../../src/dns/wire/records.ts';

test('the data of a record does not keep a shared buffer alive, because records are cached', () => {
  const records = [srvRecord(0, 1, 80, parseName('web.')), ...metaRecords(null, 0, { rack: 'a' }, () => undefined)];
  expect(records.map(({ head }) => head.buffer.byteLength)).toEqual([6, 7]);
});
