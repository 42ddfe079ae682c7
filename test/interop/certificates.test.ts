// Tests that the `tls` commands of Portolan and Consul are compatible. One CLI creates a CA, the other issues
// certificates from it, and OpenSSL verifies them in strict mode.
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { describeWith, realConsul } from '../helpers/programs/clients.ts';

const openssl = spawnSync('openssl', ['version']).status === 0 ? 'openssl' : undefined;

describeWith('certificates', { consul: realConsul(), openssl }, ({ consul, openssl: opensslPath }) => {
  const programs = { ours: resolve(import.meta.dirname, '../../dist/portolan.js'), real: consul } as const;
  let cwd: string;
  beforeEach(() => {
    cwd = mkdtempSync(join(tmpdir(), 'portolan-certificates-'));
  });
  afterEach(() => rmSync(cwd, { recursive: true, force: true }));

  test.each([
    ['ours', 'ours'],
    ['ours', 'real'],
    ['real', 'ours'],
  ] as const)(
    'OpenSSL in strict mode accepts a CA from one CLI (%s) with certificates from a second CLI (%s)',
    (authority, certificates) => {
      const tls = (program: keyof typeof programs, ...args: string[]) =>
        execFileSync(programs[program], ['tls', ...args], { cwd });
      tls(authority, 'ca', 'create', ...(authority === 'ours' ? ['-name-constraint'] : []));
      for (const kind of ['server', 'client', 'cli']) tls(certificates, 'cert', 'create', `-${kind}`);
      const files = ['server', 'client', 'cli'].map((kind) => `dc1-${kind}-consul-0.pem`);
      const args = ['verify', '-x509_strict', '-CAfile', 'consul-agent-ca.pem', ...files];
      const { stdout, stderr } = spawnSync(opensslPath, args, { cwd, encoding: 'utf8' });
      expect(stdout + stderr).toBe(files.map((file) => `${file}: OK\n`).join(''));
    },
  );
});
