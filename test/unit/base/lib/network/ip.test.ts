import { isIP } from 'node:net';
import { assert, constantFrom, ipV4, ipV6, oneof, property, string } from 'fast-check';
import { describe, expect, test } from 'vitest';
import {
  cidrContains,
  formatIp,
  formatIpBytes,
  inNetwork,
  inRange,
  ipFamily,
  isLoopback,
  isUnspecified,
  parseCidr,
  parseIp,
  parseIpBytes,
  parseIpBytesAsWritten,
  unmappedAddress,
} from '../../../../../src/base/lib/index.ts';

const hexOf = (bytes: Uint8Array | undefined) => Buffer.from(bytes!).toString('hex');

describe('parsing and formatting', () => {
  test.each([
    ['10.1.0.255', '0a0100ff', '10.1.0.255'],
    ['198.51.100.07', 'c6336407', '198.51.100.7'],
    ['::ffff:10.0.0.1', '0a000001', '10.0.0.1'],
    ['::FFFF:a00:1', '0a000001', '10.0.0.1'],
    ['::', '0'.repeat(32), '::'],
    ['::1', '1'.padStart(32, '0'), '::1'],
    ['2001:DB8:0:1::1', '20010db8000000010000000000000001', '2001:db8:0:1::1'],
    ['1:2:3:4:5:6:7::', '00010002000300040005000600070000', '1:2:3:4:5:6:7:0'],
    ['0:0:10:1:0:0:1:10', '00000000001000010000000000010010', '::10:1:0:0:1:10'],
    ['64:ff9b::192.0.2.33', '0064ff9b0000000000000000c0000221', '64:ff9b::c000:221'],
  ])('%s has the bytes %s and the canonical form %s', (text, hex, canonical) => {
    expect(hexOf(parseIpBytes(text))).toBe(hex);
    expect(formatIpBytes(parseIpBytes(text)!)).toBe(canonical);
    expect(parseIp(text)).toEqual({ family: hex.length === 8 ? 4 : 6, value: BigInt(`0x${hex}`) });
    expect(formatIp(parseIp(text)!)).toBe(canonical);
  });

  test.each(['0.0.0.0', '255.1.2.3', '1::2:0:0:3', 'fe80::1:0', '1:2:3:4:5:6:7:8'])('%s round-trips', (text) => {
    expect(formatIp(parseIp(text)!)).toBe(text);
  });

  test.each([
    '',
    '1234',
    'web.service.consul',
    '10.1.0',
    '10.1.0.256',
    '010.1.0.1',
    'fe80::1%eth0',
    '1:2:3',
    '1::2::3',
    '1:2:3:4::5:6:7:8',
    '1:2:3:4:5:6:7:8:9:10',
    '1.2.3.4::',
    '[::1]',
  ])('%j is not an address', (text) => {
    expect([parseIp(text), parseIpBytes(text), ipFamily(text)]).toEqual([undefined, undefined, 0]);
  });

  test('the notation of an IPv4-mapped address is IPv6', () => {
    const bytes = parseIpBytesAsWritten('::ffff:10.77.0.1')!;
    expect(ipFamily('::ffff:10.77.0.1')).toBe(6);
    expect(hexOf(bytes)).toBe('00000000000000000000ffff0a4d0001');
    expect(formatIpBytes(bytes)).toBe('10.77.0.1');
  });

  test('ipFamily agrees with net.isIP on text without leading zeros in IPv4 parts', async () => {
    const fragments = string({ unit: constantFrom(...'0123456789abcdef:.'.split('')), maxLength: 20 });
    const texts = oneof(ipV4(), ipV6(), fragments).filter((text) => !/\b0\d\.|\.0\d/.test(text));
    await assert(
      property(texts, (text) => ipFamily(text) === isIP(text)),
      { numRuns: 2000 },
    );
  });

  test('IPv6 addresses are formatted as in URLs', async () => {
    const addresses = ipV6().filter((text) => parseIp(text)!.family === 6);
    await assert(
      property(addresses, (text) => `[${formatIp(parseIp(text)!)}]` === new URL(`http://[${text}]`).hostname),
    );
  });

  test('the IPv4 peer of a dual-stack socket is reported as IPv4', () => {
    expect(['::ffff:10.0.0.1', 'fe80::1%eth0', ''].map(unmappedAddress)).toEqual(['10.0.0.1', 'fe80::1%eth0', '']);
  });
});

describe('networks', () => {
  test('a network contains only addresses of its prefix and family', () => {
    const network = parseCidr('10.1.2.3/16')!;
    const contains = (text: string) => cidrContains(network, parseIp(text)!);
    expect(formatIp(network.network)).toBe('10.1.0.0');
    expect(['10.1.255.255', '::ffff:10.1.0.1', '10.2.0.0', '::10.1.0.1'].filter(contains)).toEqual([
      '10.1.255.255',
      '::ffff:10.1.0.1',
    ]);
  });

  test.each(['10.0.0.0', '10.0.0.0/33', '::/129', 'host/8', '/8'])('%s is not a network', (text) => {
    expect(parseCidr(text)).toBeUndefined();
    expect(inNetwork('10.0.0.0', text)).toBe(false);
  });

  test('a network in IPv4-mapped notation is accepted', () => {
    expect(parseCidr('::ffff:0:0/96')).toMatchObject({ network: { family: 6 }, prefixLength: 96 });
  });

  test('a zone does not affect the range of an address', () => {
    expect(inRange('fe80::1%eth0', 'link-local')).toBe(true);
  });

  test('loopback addresses are recognized in every notation, and host names are not', () => {
    expect(['127.8.0.1', '::1', '0:0:0:0:0:0:0:1', '::ffff:127.0.0.1'].every(isLoopback)).toBe(true);
    expect(['127.example.com', '127.0.0.1%.example.com', 'localhost', '128.0.0.1'].filter(isLoopback)).toEqual([]);
  });

  test('wildcard addresses are recognized in every notation', () => {
    expect(['', '0.0.0.0', '::', '[::]', '0:0:0:0:0:0:0:0'].every(isUnspecified)).toBe(true);
    expect(['0.0.0.1', '::1', '0'].filter(isUnspecified)).toEqual([]);
  });
});
