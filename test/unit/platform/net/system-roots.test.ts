import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { targetRootsOf } from '../../../../src/platform/net/system-roots.ts';
import { TestAuthority } from '../../../helpers/certificates.ts';
import { certificatesIn } from '../../../helpers/trust.ts';

test('a separate certificate is trusted only until it expires, so that it does not hide its successor', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'portolan-roots-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const { cert } = await TestAuthority.create();
  writeFileSync(join(directory, 'company.pem'), cert);
  const roots = targetRootsOf({ SSL_CERT_DIR: directory, SSL_CERT_FILE: join(directory, 'missing') });
  expect(roots()).toContain(cert);
  expect(roots()).toBe(roots());

  const now = vi.spyOn(Date, 'now').mockReturnValue(Date.parse(certificatesIn(cert)[0]!.validTo) + 1000);
  onTestFinished(() => now.mockRestore());
  expect(roots()).toBeUndefined();
});
