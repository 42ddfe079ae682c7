import { expect, test } from 'vitest';
import { splitHostPort, splitServerAddress } from '../../../../../src/base/lib/index.ts';

test.each([
  ['127.0.0.1:80', { host: '127.0.0.1', port: 80 }],
  ['[::1]:443', { host: '::1', port: 443 }],
  [':8080', { host: '', port: 8080 }],
  ['::1:80', undefined],
  ['host', undefined],
  ['host:99999', undefined],
])('the text %s is split into host and port, or rejected if it is invalid', (text, expected) => {
  expect(splitHostPort(text)).toEqual(expected);
});

test.each([
  ['10.0.0.1:8300', { host: '10.0.0.1', port: 8300 }],
  ['[fd00::1]:8300', { host: 'fd00::1', port: 8300 }],
  ['fd00::1:8300', { host: 'fd00::1', port: 8300 }],
  [':8300', undefined],
  ['host', undefined],
])('the server address %s is split into host and port, or rejected if it is invalid', (text, expected) => {
  expect(splitServerAddress(text)).toEqual(expected);
});
