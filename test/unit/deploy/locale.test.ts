// Runs the script's comparisons of names in Turkish, whose range [a-z] lacks `i`, and whose capital of `i` is not `I`.
import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { runFunctionsWith } from './script-functions.ts';

describe.runIf(existsSync('/usr/share/i18n/locales/tr_TR'))('in a Turkish locale', () => {
  const locale = 'tr_TR.UTF-8';
  let directory: string;
  const run = (script: string, ...args: readonly string[]): string[] =>
    runFunctionsWith({ LOCPATH: directory, LC_ALL: locale }, script, ...args);

  beforeAll(() => {
    directory = mkdtempSync(join(tmpdir(), 'portolan-locale-'));
    execFileSync('localedef', ['-i', 'tr_TR', '-f', 'UTF-8', join(directory, locale)]);
  });
  afterAll(() => rmSync(directory, { recursive: true }));

  test.each([
    ['wiki', 'wiki'],
    ['Wiki', "'Wiki' is not the name of a Compose project"],
    ['çay', "'çay' is not the name of a Compose project"],
  ])('the project name %s is validated as in Compose', (name, expected) => {
    expect(run('named_project=$1 has_files=; resolve_input_or_name; echo "$project"', name)).toEqual([expected]);
  });

  test('a private port is found in the label SERVICE_CLUSTER_PORTS in any case', () => {
    const script = 'command=deploy resolved=$1; reported() { :; }; needs_derivation && echo found';
    expect(run(script, 'SERVICE_CLUSTER_PORTS: 80/PRIVATE')).toEqual(['found']);
  });

  test('host names are compared without regard to case', () => {
    const file = 'services:\n  web:\n    x-hosts: PI';
    expect(run('resolved=$1; runs_all_services pi && echo all', file)).toEqual(['all']);
  });
});
