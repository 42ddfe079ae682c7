// Compares the directory that docker/data-directory.sh finds with the one that the agent selects.
import { spawnSync } from 'node:child_process';
import { chownSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { configPathsOf } from '../../../src/agent/startup/config-paths.ts';
import { selectDataDirectory } from '../../../src/agent/startup/data-directory/selection.ts';
import { agentFlags, parseFlags } from '../../../src/base/config/index.ts';
import { readConfig } from '../../../src/platform/fs/config-loader.ts';
import { scriptOf, shells } from './shells.ts';

interface Case {
  /** The flags of the user, which precede the default as they do for the command `agent`. */
  readonly before?: readonly string[];
  /** The flags of the user for the command `consul agent`. */
  readonly after?: readonly string[];
  readonly files?: Readonly<Record<string, string | Buffer>>;
  /** The source of each mount, by its target. The default directory is an anonymous volume unless it is listed. */
  readonly mounts?: Readonly<Record<string, string>>;
  /** The user who owns each of these paths. */
  readonly owners?: Readonly<Record<string, number>>;
  readonly env?: Readonly<Record<string, string>>;
}

const mounts = { '/consul/data': '/volumes/named/_data' };
const record = (nodeName: string, id = nodeName): string => JSON.stringify({ id, nodeName, isServer: false });
const used = { '/consul/data/owner.json': record('a'), '/consul/data/node-id': '' };
const elsewhere = '{"data_dir": "/srv/other"}';
const otherMount = { '/srv/other': '/volumes/other/_data' };
const serverWithOtherMount = {
  before: ['-server', '-config-file=/srv/a.json'],
  mounts: otherMount,
  files: { '/srv/a.json': elsewhere },
};

/** Creates the files of a case in a temporary root, and returns what the script and the agent each find. */
function prepare({ before = [], after = [], files = {}, owners = {}, env = {}, ...rest }: Case) {
  const root = mkdtempSync(join(tmpdir(), 'portolan-image-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const relocate = (text: string): string =>
    text.replaceAll(/(?<![\w/])\/(?:portolan|consul|srv|proc)\b/g, `${root}$&`);
  const sources = { '/portolan/data': `/volumes/${'0a'.repeat(32)}/_data`, ...rest.mounts };
  const lines = Object.entries(sources).map(([target, source]) => `2 1 8:1 ${source} ${target} rw - ext4 sda rw\n`);
  const mountinfo = `1 0 0:1 / / rw - overlay overlay rw\n${lines.join('')}`;
  const defaults = '/portolan/defaults/data-dir.json';
  for (const path of ['/portolan/data', '/consul/data']) mkdirSync(root + path, { recursive: true });
  const all: Case['files'] = { '/proc/self/mountinfo': mountinfo, [defaults]: scriptOf('data-dir.json'), ...files };
  for (const [path, content] of Object.entries(all)) {
    mkdirSync(dirname(root + path), { recursive: true });
    writeFileSync(root + path, typeof content === 'string' ? relocate(content) : content);
  }
  for (const [path, user] of Object.entries(owners)) chownSync(root + path, user, user);
  const args = [...before, '-config-file', defaults, ...after].map(relocate);
  const variables = Object.fromEntries(Object.entries(env).map(([name, value]) => [name, relocate(value)]));

  const ofScript = ([program, ...options]: readonly string[]): string | undefined => {
    const caller = scriptOf('compat-agent.sh');
    const definitions = caller.slice(0, caller.indexOf('# A custom image')).replace(/^if ! has [^]*?^fi$/m, '');
    const script = `${definitions.replace(/^effective=.*/m, '')}\n${scriptOf('data-directory.sh')}\n`;
    const command = [...options, '-c', `${relocate(script)} print_directory "$@" || exit 3`, 'sh', ...args];
    const result = spawnSync(program!, command, { env: { PATH: process.env['PATH'], ...variables }, encoding: 'utf8' });
    expect(result.stderr).toBe('');
    return result.status === 3 ? undefined : result.stdout.trim().replace(root, '');
  };
  const ofAgent = (): string => {
    const parsed = parseFlags(agentFlags, args);
    const loaded = readConfig(parsed.values, configPathsOf(parsed));
    const { path } = selectDataDirectory(loaded.config, {
      defaultDirectory: `${root}/portolan/data`,
      compatibleDirectory: variables['CONSUL_DATA_DIR'] ?? `${root}/consul/data`,
      configuredDirectories: loaded.dataDirsOfFiles,
      isExplicit: parsed.values['data-dir'] !== undefined || !loaded.locationOf('data_dir').startsWith(root + defaults),
      guessDirectories: () => [],
      isCompatTarget: true,
      mountinfo: relocate(mountinfo),
    });
    return resolve(path!).replace(root, '');
  };
  return { ofScript, ofAgent };
}

describe.skipIf(process.platform !== 'linux').each(shells)('with %s', (_name, shell) => {
  test.each<[string, Case, string]>([
    ['no mount', { before: ['-dev', '-client', '0.0.0.0'] }, '/portolan/data'],
    ['an empty mount', { before: ['-server', '-bootstrap-expect=1'], mounts }, '/consul/data'],
    ['a mount of the parent', { mounts: { '/consul': '/home/me/consul' } }, '/consul/data'],
    ['a mount of a similar name', { mounts: { '/consul/dat': '/home/me/consul' } }, '/portolan/data'],
    ["a Consul client's mount", { mounts, files: { '/consul/data/node-id': '' } }, '/consul/data'],
    [
      'a restart',
      { before: ['-node=b'], mounts, files: { ...used, '/portolan/data/owner.json': record('a') } },
      '/consul/data',
    ],
    ['state in the default directory', { mounts, files: { '/portolan/data/.hidden': '' } }, '/portolan/data'],
    ['a named default volume', { mounts: { ...mounts, '/portolan/data': '/volumes/own/_data' } }, '/portolan/data'],
    [
      'CONSUL_DATA_DIR',
      { mounts: { '/srv/data': '/data' }, files: { '/srv/data/.keep': '' }, env: { CONSUL_DATA_DIR: '/srv/data' } },
      '/srv/data',
    ],
    ['two flags', { before: ['-data-dir=/srv/a', '-server', '--data-dir', '/srv/b c'], mounts }, '/srv/b c'],
    [
      'a flag and a file',
      { after: ['-data-dir=/srv/a', '-config-dir=/srv'], files: { '/srv/a.json': elsewhere } },
      '/srv/a',
    ],
    ['an overridden file', { before: ['-config-dir=/srv'], files: { '/srv/a.json': elsewhere } }, '/portolan/data'],
    [
      "a server's file that names no mount",
      {
        before: ['-server', '-config-dir=/srv'],
        mounts: { '/srv/a.json': '/a.json' },
        files: { '/srv/a.json': elsewhere },
      },
      '/portolan/data',
    ],
    [
      "a server's file and the usual mount",
      { ...serverWithOtherMount, mounts: { ...mounts, ...otherMount } },
      '/consul/data',
    ],
    [
      "a server's file and state in the default directory",
      { ...serverWithOtherMount, files: { ...serverWithOtherMount.files, '/portolan/data/node-id': '' } },
      '/portolan/data',
    ],
    [
      'other settings',
      { after: ['-config-dir', '/srv', '-hcl', 'ui = true'], mounts, files: { '/srv/a.hcl': 'datacenter = "a"' } },
      '/consul/data',
    ],
  ])('the script finds the directory of the agent for %s', (_, given, expected) => {
    const { ofScript, ofAgent } = prepare(given);
    expect([ofScript(shell), ofAgent()]).toEqual([expected, expected]);
  });

  const withFile = (name: string, content: string | Buffer): Case => ({
    after: ['-config-dir=/srv'],
    files: { [`/srv/${name}`]: content },
  });

  test.each<[string, Case]>([
    ['data_dir in a file', withFile('a.json', elsewhere)],
    ["a server's file that names a mount", serverWithOtherMount],
    ['a value on its own line', { ...serverWithOtherMount, files: { '/srv/a.json': elsewhere.replace(' ', '\n') } }],
    ['a hidden file', withFile('.a.yaml', 'ui: true\ndata_dir: /srv/other')],
    ['an escaped key', withFile('a.json', String.raw`{"data_\u0064ir": "/srv/other"}`)],
    ['UTF-16', withFile('a.json', Buffer.from(`\uFEFF${elsewhere}`, 'utf16le'))],
    ['a device as a file', { after: ['-config-file=/dev/null'] }],
    ['-hcl', { before: ['-data-dir=/srv/a', '-hcl', 'data_dir = "/srv/other"'] }],
    ['CONSUL_LOCAL_CONFIG', { before: ['-hcl-env', 'CONSUL_LOCAL_CONFIG'], env: { CONSUL_LOCAL_CONFIG: elsewhere } }],
    ['another variable', { before: ['-hcl-env=MINE'], env: { MINE: elsewhere } }],
    ['a relative path', { before: ['-data-dir=data'] }],
    ['a path with a parent', { before: ['-data-dir=/srv/link/../data'] }],
    ['an empty path', { before: ['-data-dir='] }],
    ['a file as the directory', { before: ['-data-dir=/srv/file'], files: { '/srv/file': '' } }],
    ['a value that looks like a flag', { before: ['-node', '-data-dir=/srv/a'] }],
    ['an argument', { before: ['-dev', 'word'] }],
    ['-help', { before: ['-help'] }],
    ['another default', { files: { '/portolan/defaults/data-dir.json': elsewhere } }],
    ['an abandoned mount', { mounts, files: { '/consul/data/abandoned.json': '' } }],
    ["a Consul server's mount", { mounts, files: { '/consul/data/raft/raft.db': '' } }],
    ["a Consul server's directory", { before: ['-data-dir=/srv'], files: { '/srv/raft/wal/1.wal': '' } }],
  ])('the agent decides for %s', (_, given) => {
    expect(prepare(given).ofScript(shell)).toBeUndefined();
  });

  describe.runIf(process.getuid?.() === 0)('for a new container and a used mount', () => {
    const paths = ['/portolan/data', '/consul/data', ...Object.keys(used)];
    const owners = Object.fromEntries(paths.map((path) => [path, 100]));

    test('the node does not matter if one user owns everything', () => {
      expect(prepare({ mounts, files: used, owners }).ofScript(shell)).toBe('/consul/data');
    });

    test.each<[string, Case]>([
      ['root owns everything', {}],
      ['the directories have different owners', { owners: { ...owners, '/portolan/data': 101 } }],
      ['a file has another owner', { owners: { ...owners, '/consul/data/node-id': 0 } }],
      ['CONSUL_UID names another user', { owners, env: { CONSUL_UID: '101' } }],
    ])('the agent decides if %s', (_, given) => {
      expect(prepare({ mounts, files: used, ...given }).ofScript(shell)).toBeUndefined();
    });
  });
});
