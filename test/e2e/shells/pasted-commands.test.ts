// Pastes the commands of the manual and of printed advice into zsh. Programs must get the same arguments as from Bash,
// and no option that macOS lacks. This includes the commands that no other test can run, such as those for AWS.
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { shellQuote } from '../../../src/base/lib/index.ts';
import { missingVotersTexts } from '../../../src/base/model/index.ts';
import { completionNodes } from '../../../src/cli/command-table.ts';
import { completionScript } from '../../../src/cli/completion.ts';
import { examples } from '../../../src/cli/help-examples.ts';
import { commandBlocks } from '../../helpers/manual-blocks.mjs';
import { manualPages } from '../../helpers/manual-pages.ts';
import { pasteIntoZsh, shouldTestZsh } from '../../helpers/zsh.ts';
import { recordCalls } from './recorded-calls.ts';

const root = join(import.meta.dirname, '../../..');
const read = (file: string): string => readFileSync(join(root, file), 'utf8');
const filesIn = (folder: string, suffix: string): string[] =>
  readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith(suffix))
    .map((name) => `${folder}/${name}`);

const pageBlocks = manualPages.flatMap((file) => commandBlocks(read(file)).map(({ code }) => ({ file, code })));
/** A Compose file lists its commands in indented comments. */
const composeBlocks = filesIn('compose', '.yaml').flatMap((file) => {
  const lines = read(file).match(/(?<=^# {3})(?:[a-z]|\w+=).*/gm);
  return lines === null ? [] : [{ file, code: lines.join('\n') }];
});
const helpBlock = {
  file: 'src/cli/help-examples.ts',
  code: Object.values(examples)
    .map((example) => `portolan ${example}`)
    .join('\n'),
};
const blocks = [...pageBlocks, ...composeBlocks, helpBlock].map((block) => ({
  ...block,
  firstLine: block.code.split('\n')[0],
}));

/** Calls that fail with the tools of macOS. */
const gnuOnlyCalls = [
  /^(?:getent|ip|nproc|sha256sum|ss|tac|timeout)\b/,
  /^(?:cat|chmod|chown|cp|cut|date|du|ln|ls|mkdir|mv|rm|sed|stat|touch|wc) (?:.* )?--\w/,
  /^(?:cp|install|ln|mv) (?:.* )?-\w*[DTt]\b/,
  /^(?:base64 -w|date .*-d|find .*-printf|grep -\w*P|head -n -|sed (?:.* )?-i |stat -\w*c|xargs -d)/,
];
/** These calls are in instructions for a Linux host. */
const linuxHostCalls: Readonly<Record<string, RegExp>> = {
  'deploy/README.md': /^(?:install|sed -i) /,
  'docs/optional/deploy.md': /^mv -T /,
  'docs/installation.md': /^stat -c /,
};

describe.runIf(shouldTestZsh())('in an interactive zsh', () => {
  test.each(blocks)('$file: $firstLine', ({ file, code }) => {
    // The last call shows that the shell has reached the end.
    const commands = `${code}\nfinished`;
    const calls = recordCalls('zsh', commands);
    expect(calls).toEqual(recordCalls('bash', commands));
    expect(calls).toContainEqual(['finished']);

    const lines = calls.map((words) => words.join(' ').replace(/^sudo /, ''));
    const gnuOnly = lines.filter((line) => gnuOnlyCalls.some((pattern) => pattern.test(line)));
    expect(gnuOnly.filter((line) => linuxHostCalls[file]?.test(line) !== true)).toEqual([]);
  });

  test.each([
    'portolan ps # a comment',
    'portolan kv get what?',
    'portolan join [::1]:8301',
    'portolan kv put greeting "hello!world"',
    'portolan kv get =key',
    'portolan kv get "$IMAGE:latest"',
    'options="-a -b"; portolan ps $options',
  ])('the comparison with Bash detects the mistake in: %s', (command) => {
    expect(recordCalls('zsh', command)).not.toEqual(recordCalls('bash', command));
  });

  test.each(['=key', 'a:=b', 'a=b', '[::1]:8500', "it's!here", '~', '#1', 'a b', '%1', ''])(
    'the quoted value "%s" is unchanged in an argument and in an assignment',
    (value) => {
      const command = `name=${shellQuote(value)}; portolan ${shellQuote(value)} "$name"`;
      expect(recordCalls('zsh', command)).toEqual([['portolan', value, value]]);
    },
  );

  test('the advice removes a failed server with an IPv6 address', () => {
    const address = '[fd00::1]:8300';
    const command = /"(.*)"/.exec(missingVotersTexts([address], [], 3).remedy)![1]!;
    expect(recordCalls('zsh', command)).toEqual([
      ['portolan', 'operator', 'raft', 'remove-peer', `-address=${address}`],
    ]);
  });

  test.each([
    ['without', ''],
    ['after', 'autoload -Uz compinit; compinit -i'],
  ])('the completion script is registered %s compinit', (_, before) => {
    const home = mkdtempSync(join(tmpdir(), 'portolan-completion-'));
    onTestFinished(() => rmSync(home, { recursive: true }));
    writeFileSync(join(home, 'completion'), completionScript('zsh', completionNodes()));
    const commands = `${before}\nsource ~/completion; echo $_comps[portolan]`;
    const env = { PATH: process.env['PATH'], HOME: home };
    expect(execFileSync(pasteIntoZsh, [commands], { env, encoding: 'utf8' })).toBe('_portolan\n');
  });
});
