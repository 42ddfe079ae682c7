// Checks that the files, folders and functions that .github/architecture.md names exist.
import { readdirSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { expect, test } from 'vitest';

const root = resolve(import.meta.dirname, '../../..');
const page = readFileSync(join(root, '.github/architecture.md'), 'utf8');

test('every file and folder that the page names exists', () => {
  const existing = ['/dist', '/docs/reference'];
  for (const folder of ['src', 'deploy', 'docker', 'test/unit', 'test/helpers']) {
    existing.push(`/${folder}`);
    for (const path of readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' }))
      existing.push(`/${folder}/${path}`);
  }
  const named = page.match(/(?<=`)\w[\w./-]*(?:\.(?:ts|mjs|sh|txt)|\/)(?=`)/g)!;
  expect(named).toContain('host/address/advertise.ts');
  // A section omits the folder that it describes, so a name may be the end of a path.
  const missing = named.filter((name) => !existing.some((path) => path.endsWith(`/${name.replace(/\/$/, '')}`)));
  expect(missing).toEqual([]);
});

test('every function, method and constant is declared in the file that the page gives for it', () => {
  const references = [...page.matchAll(/`(\w+)(?:\.(#?\w+))?` in `([\w./-]+\.ts)`/g)];
  expect(references.map(([, name]) => name)).toContain('createRegistrator');
  const missing: string[] = [];
  for (const [reference, name, method, file] of references) {
    const code = readFileSync(join(root, 'src', file!), 'utf8');
    const hasName = new RegExp(String.raw`^(export )?(async )?(function\*?|class|const) ${name}\b`, 'm').test(code);
    const hasMethod = method === undefined || new RegExp(String.raw`^  (async )?${method}\(`, 'm').test(code);
    if (!hasName || !hasMethod) missing.push(reference);
  }
  expect(missing).toEqual([]);
});
