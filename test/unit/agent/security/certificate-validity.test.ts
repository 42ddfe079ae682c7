import { describe, expect, test } from 'vitest';
import {
  readSignedValidity,
  readValidity,
  validityProblem,
} from '../../../../src/agent/security/certificate-validity.ts';
import { TestAuthority } from '../../../helpers/certificates.ts';

const nowMs = Date.UTC(2030, 0, 1);
const days = (from: number, to: number) => ({
  notBeforeMs: nowMs + from * 86_400_000,
  notAfterMs: nowMs + to * 86_400_000,
});

function problemsOf(cert: string, ...ca: readonly string[]): readonly string[] {
  return readValidity({ cert, ca, certSetting: 'cert_file', caSetting: 'ca_file' }, nowMs)
    .flatMap((validity) => validityProblem(validity, nowMs) ?? [])
    .map(({ code, subject }) => `${code} ${subject}`);
}

describe('certificate validity', async () => {
  const current = await TestAuthority.create('current', days(-100, 1000));
  const expired = await TestAuthority.create('expired', days(-1000, -1));

  test.each([
    [-300, 31, []],
    [-300, 29, ['certificate_expiring cert_file']],
    [-2, 1, []],
    [-2.5, 0.5, ['certificate_expiring cert_file']],
    [-300, -1, ['certificate_expired cert_file']],
    [1, 300, ['certificate_not_yet_valid cert_file']],
  ])('a certificate that is valid from day %d to day %d has the problems %j', async (from, to, problems) => {
    const { cert } = await current.issue('agent', days(from, to));
    expect(problemsOf(cert, current.cert)).toEqual(problems);
  });

  test('only the leaf of a chain from auto_encrypt is checked for validity', async () => {
    const { cert } = await current.issue('agent', days(-1, 2));
    expect(readSignedValidity(cert + expired.cert)).toMatchObject([{ name: 'agent', ...days(-1, 2) }]);
  });

  test('in a CA bundle, only the CA that issued the agent certificate is checked for validity', async () => {
    const bundle = `${expired.cert}\n${current.cert}`;
    expect(problemsOf((await current.issue('agent', days(-1, 300))).cert, bundle)).toEqual([]);
    expect(problemsOf((await expired.issue('agent', days(-9, 300))).cert, bundle)).toEqual([
      'certificate_expired ca_file',
    ]);
  });

  test('an agent without its own certificate reports a problem only if none of its CAs is valid', () => {
    expect(problemsOf('', expired.cert, current.cert)).toEqual([]);
    expect(problemsOf('', expired.cert)).toEqual(['certificate_expired ca_file']);
  });

  test('a malformed PEM block is skipped', () => {
    expect(problemsOf('-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----', current.cert)).toEqual([]);
  });
});
