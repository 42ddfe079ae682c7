import { expect, test } from 'vitest';
import { secureContextOf } from '../../../../src/host/checks/runners/tls-options.ts';
import { TestAuthority } from '../../../helpers/certificates.ts';

test('checks share one TLS context until the certificate is replaced', async () => {
  const authority = await TestAuthority.create();
  const tls = { ca: [authority.cert], ...(await authority.issue('agent')) };
  const first = secureContextOf(tls, false);
  expect(secureContextOf(tls, false)).toBe(first);
  Object.assign(tls, await authority.issue('agent'));
  expect(secureContextOf(tls, false)).not.toBe(first);
});
