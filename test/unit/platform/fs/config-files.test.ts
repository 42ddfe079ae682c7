import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { ConfigError } from '../../../../src/base/config/index.ts';
import { runSync } from '../../../../src/base/lib/index.ts';
import { readConfigFilesSliced } from '../../../../src/platform/fs/config-files.ts';

describe('files and folders', () => {
  let dir = '';
  beforeEach(() => {
    dir = mkdtempSync(join(tmpdir(), 'portolan-config-'));
    writeFileSync(join(dir, 'b.json'), '{}');
    writeFileSync(join(dir, 'a.hcl'), '');
    writeFileSync(join(dir, 'c.txt'), 'x');
    mkdirSync(join(dir, 'sub.json'));
    writeFileSync(join(dir, 'sub.json', 'd.json'), '{}');
    symlinkSync(join(dir, 'sub.json', 'd.json'), join(dir, 'e.json'));
  });
  afterEach(() => {
    rmSync(dir, { recursive: true });
  });

  test('a directory yields its configuration files in name order, and warnings for other files', () => {
    const { files, warnings } = runSync(readConfigFilesSliced([join(dir, 'b.json'), dir]));
    expect(files.map(({ path, format }) => `${path.slice(dir.length + 1)} ${format}`)).toEqual([
      'b.json json',
      'a.hcl hcl',
      'b.json json',
      'e.json json',
    ]);
    expect(warnings).toEqual([
      `skipping file ${join(dir, 'c.txt')}, extension must be .hcl or .json, or config format must be set`,
    ]);
  });

  test('an explicit format applies to every file', () => {
    expect(runSync(readConfigFilesSliced([join(dir, 'c.txt')], 'hcl')).files).toEqual([
      { path: join(dir, 'c.txt'), text: 'x', format: 'hcl' },
    ]);
  });

  test('a missing path is an error', () => {
    expect(() => runSync(readConfigFilesSliced(['nope.json']))).toThrow(
      new ConfigError('config: Open failed on nope.json. open nope.json: no such file or directory'),
    );
  });
});
