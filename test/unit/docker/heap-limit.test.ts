// Compares the heap limit of docker/heap-limit.sh with the one for which the agent would start Node.js again.
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { cgroupLimitBytes } from '../../../src/platform/runtime/cgroup-memory.ts';
import { adaptedHeapOption } from '../../../src/platform/runtime/memory-limits.ts';
import { scriptOf, shells } from './shells.ts';

type Files = Readonly<Record<string, string>>;

const mebibyte = 1024 * 1024;
const hostBytes = 24_601_236 * 1024;
const v1Unlimited = 9_223_372_036_854_771_712n;
const bytes = (mebibytes: number): string => `${mebibytes * mebibyte}\n`;

const v1 = (limit: string, hierarchical = limit, root = '/docker/abc'): Files => {
  const directory = `/sys/fs/cgroup/memory${root === '/' ? '/docker/abc' : ''}`;
  return {
    '/proc/self/cgroup': '5:cpu,cpuacct:/other\n4:memory:/docker/abc\n0::/docker/abc\n',
    '/proc/self/mountinfo':
      '37 36 0:33 / /sys/fs/cgroup/cpu rw - cgroup cgroup rw,cpu,cpuacct\n' +
      `40 36 0:36 ${root} /sys/fs/cgroup/memory ro,relatime master:9 - cgroup cgroup rw,memory\n` +
      '46 36 0:42 / /sys/fs/cgroup/unified rw - cgroup2 cgroup2 rw\n',
    [`${directory}/memory.limit_in_bytes`]: limit,
    [`${directory}/memory.soft_limit_in_bytes`]: bytes(100),
    [`${directory}/memory.stat`]: `cache 1\nhierarchical_memory_limit ${hierarchical}hierarchical_memsw_limit 100\n`,
  };
};
const v2 = (limits: Files, path = '/'): Files => ({
  '/proc/self/cgroup': `0::${path}\n`,
  '/proc/self/mountinfo': '35 24 0:30 / /sys/fs/cgroup rw,nosuid shared:9 - cgroup2 cgroup2 rw,nsdelegate\n',
  ...Object.fromEntries(Object.entries(limits).map(([name, value]) => [`/sys/fs/cgroup/${name}`, value])),
});

/** Returns the option that the agent chooses if V8 has seen the same limit, and has taken half of it. */
function optionOfAgent(files: Files): string | undefined {
  const available = Math.min(
    hostBytes,
    cgroupLimitBytes((path) => files[path] ?? ''),
  );
  return adaptedHeapOption({ argv: [], execArgv: [], env: {} }, available, Math.max(246 * mebibyte, available / 2));
}

describe.each(shells)('with %s', (_name, shell) => {
  /** Runs `portolan` with these files in place of the kernel's, and returns the arguments of Node.js. */
  function run(files: Files, args = ['agent'], env = {}): string[] {
    const root = mkdtempSync(join(tmpdir(), 'portolan-heap-'));
    onTestFinished(() => rmSync(root, { recursive: true }));
    const relocate = (text: string): string => text.replaceAll(/\/(?:proc|sys|usr\/local\/lib)\//g, `${root}$&`);
    for (const [path, text] of Object.entries({
      ...files,
      '/proc/meminfo': `MemTotal:       ${hostBytes / 1024} kB\nMemFree: 1 kB\n`,
      '/usr/local/lib/portolan/heap-limit.sh': scriptOf('heap-limit.sh'),
      '/portolan': scriptOf('portolan.sh'),
      '/node': '#!/bin/sh\necho "$@" ${NODE_OPTIONS:-} ${version:-}\n',
    })) {
      mkdirSync(dirname(root + path), { recursive: true });
      writeFileSync(root + path, relocate(text), { mode: 0o755 });
    }
    const options = { env: { PATH: `${root}:${process.env['PATH']}`, ...env }, encoding: 'utf8' } as const;
    const { stdout, stderr } = spawnSync(shell[0]!, [...shell.slice(1), `${root}/portolan`, ...args], options);
    expect(stderr).toBe('');
    return stdout
      .trim()
      .replace(/\S+portolan\.cjs/, 'PROGRAM')
      .split(' ');
  }

  test.each<[string, Files]>([
    ['cgroup v1 without a limit', v1(`${v1Unlimited}\n`)],
    ["cgroup v1 and the host's hierarchy", v1(bytes(700), bytes(700), '/')],
    ['cgroup v2 without a limit', v2({ 'memory.max': 'max\n', 'memory.high': 'max\n' })],
    ['cgroup v2 without the memory controller', v2({})],
    ['memory.high', v2({ 'memory.max': bytes(4000), 'memory.high': bytes(1000) })],
    ["the host's cgroup v2 namespace", v2({ 'a/memory.max': bytes(900), 'a/b/memory.max': bytes(800) }, '/a/b')],
    ...[343, 500, 512, 1000.25, 4096, 20_000, 64_000].flatMap((size): [string, Files][] => [
      [`${size} MB on cgroup v1`, v1(bytes(size))],
      [`${size} MB on cgroup v2`, v2({ 'memory.max': bytes(size) })],
    ]),
  ])('the script passes the limit of the agent for %s', (_, files) => {
    expect(run(files)).toEqual([optionOfAgent(files), 'PROGRAM', 'agent']);
  });

  test.each<[string, Files]>([
    ['little memory', v2({ 'memory.max': bytes(256) })],
    ["a parent's limit on cgroup v1", v1(`${v1Unlimited}\n`, bytes(4096))],
    ["a parent's limit on cgroup v2", v2({ 'a/memory.max': bytes(4096), 'a/b/memory.max': 'max\n' }, '/a/b')],
    ['a hierarchy that is not mounted', { ...v2({}), '/proc/self/mountinfo': '' }],
    ['no cgroups', {}],
  ])('the agent decides with %s', (_, files) => {
    expect(run(files)).toEqual(['PROGRAM', 'agent']);
  });

  test.each([
    '--max-old-space-size=99',
    '--max_old_space_size=99',
    '--max-old-space-size-percentage=9',
    '--max-heap-size=99',
  ])('NODE_OPTIONS=%s keeps its effect', (NODE_OPTIONS) =>
    expect(run(v2({}), ['agent'], { NODE_OPTIONS })).toEqual(['PROGRAM', 'agent', NODE_OPTIONS]),
  );

  test('other commands get no limit, and the environment stays as it is', () => {
    expect(run(v2({}), ['members'])).toEqual(['PROGRAM', 'members']);
    const env = { NODE_OPTIONS: '--no-warnings', version: 'mine' };
    expect(run(v2({}), ['agent'], env).slice(1)).toEqual(['PROGRAM', 'agent', '--no-warnings', 'mine']);
  });
});
