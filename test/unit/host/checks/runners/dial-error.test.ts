import { expect, test } from 'vitest';
import { dialErrorText, invalidTargetText } from '../../../../../src/host/checks/runners/dial-error.ts';

const unknownAuthority = 'x509: certificate signed by unknown authority';
const invalidTime = 'x509: certificate has expired or is not yet valid';

test.each([
  ['ENOTFOUND', 'dial tcp: lookup web:80: no such host'],
  ['DEPTH_ZERO_SELF_SIGNED_CERT', unknownAuthority],
  ['SELF_SIGNED_CERT_IN_CHAIN', unknownAuthority],
  ['UNABLE_TO_GET_ISSUER_CERT', unknownAuthority],
  ['UNABLE_TO_GET_ISSUER_CERT_LOCALLY', unknownAuthority],
  ['UNABLE_TO_VERIFY_LEAF_SIGNATURE', unknownAuthority],
  ['CERT_HAS_EXPIRED', invalidTime],
  ['CERT_NOT_YET_VALID', invalidTime],
])('the error code %s has the text of Go: %s', (code, text) => {
  expect(dialErrorText({ code, message: 'failed' }, 'web:80')).toBe(text);
});

test('the text of an unknown error is cut after 2,048 characters', () => {
  expect(dialErrorText(new Error('a'.repeat(3000)), 'web:80')).toBe(`${'a'.repeat(2048)}...`);
});

test.each([
  ['[::1]', 'missing port in address'],
  ['web:', 'missing port in address'],
  ['tcp://web:80', 'the form must be host:port, without a scheme or a path'],
])('the target %s is invalid: %s', (target, reason) => {
  expect(invalidTargetText('tcp', target)).toBe(`dial tcp: address ${target}: ${reason}`);
});
