import { describe, expect, test } from 'vitest';
import { decodePem, decodeText, decodeUtf8, TextError } from '../../../../../src/base/codec/index.ts';

const text = '# Büro 😀 \ufffd\nowner = "a"\n';
const pem = '-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n';

describe.each([decodeText, decodePem])('%o', (decode) => {
  test.each([
    ['no byte-order mark', text],
    ['a byte-order mark', `\ufeff${text}`],
    ['CR line endings', text.replaceAll('\n', '\r')],
    ['CR and LF line endings', text.replace('\n', '\r')],
  ])('a file with %s gives the clean text', (_, written) => {
    expect(decode(Buffer.from(written))).toBe(text);
  });

  test('CRLF is kept', () => {
    expect(decode(Buffer.from('a\r\nb\r'))).toBe('a\r\nb\n');
  });

  test.each([
    ['UTF-16', Buffer.from(`\ufeff${pem}`, 'utf16le')],
    ['big-endian UTF-16', Buffer.from(`\ufeff${pem}`, 'utf16le').swap16()],
    ['UTF-16 without a byte-order mark', Buffer.from(pem, 'utf16le')],
    ['big-endian UTF-16 without a byte-order mark', Buffer.from(pem, 'utf16le').swap16()],
    ['UTF-32', Buffer.from([0xff, 0xfe, 0, 0, 0x61, 0, 0, 0])],
  ])('%s is refused', (_, bytes) => {
    expect(() => decode(bytes)).toThrow(TextError);
  });
});

test('Latin-1 is refused, except around the blocks of a PEM file', () => {
  const bytes = Buffer.from(`# Büro\n${pem}`, 'latin1');
  expect(() => decodeText(bytes)).toThrow('the text is not UTF-8. Save it as UTF-8');
  expect(decodePem(bytes)).toContain(pem);
});

test('a zero byte is refused, except after the blocks of a PEM file', () => {
  expect(() => decodeText(Buffer.from(`${pem}\0`))).toThrow('Save it as UTF-8 without zero bytes');
  expect(decodePem(Buffer.from(`${pem}\0`))).toContain(pem);
});

test('the output of a program keeps its control characters', () => {
  expect(decodeUtf8(Buffer.from('1%\r2%\0'))).toBe('1%\r2%\0');
});
