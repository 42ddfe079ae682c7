// Checks that the links, anchors, commands, flags and keys in the manual exist, and that its example configurations
// load.
import { existsSync, globSync, readFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { describe, expect, test } from 'vitest';
import { problemKinds } from '../../../src/base/interfaces/index.ts';
import { findingCodes } from '../../../src/views/findings/finding-codes.ts';
import { completionNodes, findCommand } from '../../../src/cli/command-table.ts';
import { ownArguments } from '../../../src/cli/workstation/script-command.ts';
import { agentFlags, loadConfig } from '../../../src/base/config/index.ts';
import { commandBlocks } from '../../helpers/manual-blocks.mjs';
import { manualPages } from '../../helpers/manual-pages.ts';
import { type Tier, tiersIn } from '../../helpers/tiers.ts';
import { keyNames } from './tables.ts';

const root = resolve(import.meta.dirname, '../../..');
const tierOfSuffix: Readonly<Record<string, Tier>> = {
  '': 'ci',
  ', before a release': 'release',
  ', every night': 'nightly',
};
const pages = manualPages.map((name) => ({ name, text: readFileSync(join(root, name), 'utf8') }));

const blocksOf = (text: string, language: string): string[] =>
  [...text.matchAll(/^( *)```(\w*)\n([^]*?)^ *```$/gm)].flatMap(([, indent = '', kind, code = '']) =>
    kind === language ? [code.replaceAll(new RegExp(`^${indent}`, 'gm'), '')] : [],
  );
const prose = (text: string): string => text.replaceAll(/^ *```[^]*?^ *```$/gm, '');
const inlineCode = (text: string): string[] => [...prose(text).matchAll(/`([^`\n]+)`/g)].map(([, code = '']) => code);

/** Returns the anchors that GitHub generates for a page's headings. */
const anchorsOf = (text: string): string[] =>
  [...prose(text).matchAll(/^#+ (.+)$/gm)].map(([, title = '']) =>
    title
      .toLowerCase()
      .replaceAll(/[^\w\s-]/g, '')
      .replaceAll(' ', '-'),
  );

function isThere(page: string, target: string): boolean {
  const [path = '', anchor] = target.split('#');
  const file = path === '' ? join(root, page) : join(root, dirname(page), path);
  if (!existsSync(file)) return false;
  return anchor === undefined || anchorsOf(readFileSync(file, 'utf8')).includes(anchor);
}

test.each(pages)('the links in $name resolve', ({ name, text }) => {
  const targets = [...prose(text).matchAll(/\]\(([^)\s]+)\)|(?:src|srcset)="([^"]+)"/g)].map(
    ([, link = '', image = '']) => link + image,
  );
  expect(targets.filter((target) => !/^https?:/.test(target) && !isThere(name, target))).toEqual([]);
});

test('every page that a shipped file prints or links to exists, with its anchor', () => {
  const files = globSync(['{src,deploy,docker,compose,ecs}/**/*.{ts,tsx,mjs,sh,yaml,json,hcl,env,service}'], {
    cwd: root,
  });
  const targets = files.flatMap((file) => {
    const text = readFileSync(join(root, file), 'utf8');
    const printed = text.match(/\bdocs\/[\w/-]+\.md(?:#[\w-]+)?/g) ?? [];
    return [...printed, ...[...text.matchAll(/manualUrl\('(.+?)'\)/g)].map(([, target]) => `docs/${target}`)];
  });
  expect(targets).toEqual(expect.arrayContaining(['docs/guides/migration.md', 'docs/README.md']));
  expect(targets.filter((target) => !isThere('README.md', target))).toEqual([]);
});

/** Returns the errors in a command line, or "" if it is valid. */
function problemOf(line: string): string {
  const found = findCommand(line.split(/\s+/));
  if (found.kind === 'unknown') return `no such command: ${line}`;
  if (found.kind === 'group') return '';
  const known = [...found.command.flags.map(({ name }) => name), 'h', 'help'];
  const flags = ownArguments(found.command.documentation, found.argv).flatMap(
    (word) => /^-([a-z][\w-]*)/.exec(word)?.[1] ?? [],
  );
  return flags
    .filter((flag) => !known.includes(flag))
    .map((flag) => `no -${flag}: ${line}`)
    .join('\n');
}

test.each(pages)('the commands in $name exist and have valid flags', ({ text }) => {
  const code = [...inlineCode(text), ...blocksOf(text, 'sh'), ...blocksOf(text, 'console')]
    .join('\n')
    .replaceAll(/\\\n\s*/g, '');
  const lines = [...code.matchAll(/(?<![\w/.-])portolan (?!portolan)((?=[a-z][a-z-]*(?:\s|$))[^\n|;&)#…]*)/g)].map(
    ([, line = '']) => line.trim(),
  );
  expect(lines.map(problemOf).filter(Boolean)).toEqual([]);
});

test.each(pages)(
  'each command block in $name names the test and the tier that run it, or states why it is not run',
  ({ text }) => {
    const all = blocksOf(text, 'sh').length + blocksOf(text, 'console').length;
    expect(commandBlocks(text)).toHaveLength(all);
    const isSettled = ({ mark, detail }: ReturnType<typeof commandBlocks>[number]): boolean => {
      if (mark === 'run by') {
        const [, file = '', suffix] = /^test\/(\S+?)(, before a release|, every night)?$/.exec(detail) ?? [];
        return tiersIn(file).includes(tierOfSuffix[suffix ?? '']!);
      }
      return ['run prints', 'run beside', 'run for', 'not run'].includes(mark) && detail !== '';
    };
    expect(commandBlocks(text).filter((block) => !isSettled(block))).toEqual([]);
  },
);

const flagNames = new Set([
  'help',
  ...Object.keys(agentFlags),
  ...completionNodes().flatMap(({ flags }) => flags.map(({ name }) => name)),
]);

/**
 * Names in the manual that look like configuration keys, but are problem codes or subjects, a TLS listener's block, entries of
 * `connect.ca_config`, setting values, a gossip tag or fields of `portolan info`.
 */
const values = new Set([
  ...Object.keys(problemKinds),
  ...findingCodes,
  'internal_rpc',
  'tls.internal_rpc',
  'connect_root',
  'connect_intermediate',
  'leaf_cert_ttl',
  'private_key_type',
  'root_cert',
  'prepared_query',
  'portolan_version',
  'num_peers',
  'last_log_index',
  // This is a variable of deploy/cluster.sh.
  'oldest_agent_minor',
  // These are keys and values of a Compose file.
  'cap_add',
  'stdin_open',
  'container_name',
  'depends_on',
  'env_file',
  'network_mode',
  'post_start',
  'pre_start',
  'pre_stop',
  'deploy.update_config',
  'pull_policy',
  'service_completed_successfully',
  'volumes_from',
]);

test('the troubleshooting page explains every finding', () => {
  const text = readFileSync(join(root, 'docs/operations/troubleshooting.md'), 'utf8');
  expect(findingCodes.filter((code) => !text.includes(`\`${code}\``))).toEqual([]);
});

describe('inline code in the manual', () => {
  const manual = pages.filter(({ name }) => !name.startsWith('ecs/'));

  test.each(manual)('the flags in $name exist', ({ text }) => {
    const flags = inlineCode(text).flatMap((code) => /^-([a-z][\w-]+)(?:[= ]|$)/.exec(code)?.[1] ?? []);
    expect(flags.filter((flag) => !flagNames.has(flag))).toEqual([]);
  });

  test.each(manual)('the configuration keys in $name exist', ({ text }) => {
    const keys = inlineCode(text).flatMap((code) => /^([a-z]+(?:[._][a-z]+)*_[a-z_.]+)(?: =|$)/.exec(code)?.[1] ?? []);
    const others = /^(?:consul|net|process)[._]/;
    expect(keys.filter((key) => !others.test(key) && !values.has(key) && !keyNames.has(key))).toEqual([]);
  });
});

test.each(pages)('the configurations in $name load', ({ text }) => {
  for (const code of blocksOf(text, 'hcl')) {
    const settings = /^data_dir/m.test(code) ? code : `data_dir = "/d"\n${code}`;
    const file = { path: 'page.hcl', text: settings, format: 'hcl' } as const;
    expect(() => loadConfig({ flags: {}, files: [file], host: { hostname: 'box', interfaces: [] } })).not.toThrow();
  }
});
