import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { HostsFile } from '../../../../src/host/resolver/hosts-file.ts';

test('the hosts file lists whole names and aliases outside comments, and is read again after a change', () => {
  const directory = mkdtempSync(join(tmpdir(), 'portolan-hosts-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const path = join(directory, 'hosts');
  const file = new HostsFile(path);
  const names = ['db-1.test', 'db', 'db.1.test', 'alias', 'note', 'old', 'last', '(['];
  const listed = (): string[] => names.filter((name) => file.has(name));
  expect(listed()).toEqual([]);
  writeFileSync(path, '10.0.0.1\tDB-1.test\r\n10.0.0.2 web alias# note\n# 10.0.0.3 old\n::1 last');
  expect(listed()).toEqual(['db-1.test', 'alias', 'last']);
  writeFileSync(path, '10.0.0.3 old\n');
  expect(listed()).toEqual(['old']);
});
