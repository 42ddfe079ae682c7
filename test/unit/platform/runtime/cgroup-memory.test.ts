import { expect, test } from 'vitest';
import { cgroupLimitBytes } from '../../../../src/platform/runtime/cgroup-memory.ts';

const v1Unlimited = '9223372036854771712';
const v1 = (path: string, root: string) => ({
  '/proc/self/cgroup': `5:cpu,cpuacct:/other\n4:memory:${path}\n0::/\n`,
  '/proc/self/mountinfo':
    '37 36 0:33 / /sys/fs/cgroup/cpu rw - cgroup cgroup rw,cpu,cpuacct\n' +
    `40 36 0:36 ${root} /sys/fs/cgroup/memory ro,relatime master:9 - cgroup cgroup rw,memory\n` +
    '46 36 0:42 / /sys/fs/cgroup/unified rw - cgroup2 cgroup2 rw\n',
});
const v2 = (path: string) => ({
  '/proc/self/cgroup': `0::${path}\n`,
  '/proc/self/mountinfo': '35 24 0:30 / /sys/fs/cgroup rw,nosuid shared:9 - cgroup2 cgroup2 rw,nsdelegate\n',
});

test.each<[string, Record<string, string>, number]>([
  ['no control group', {}, Infinity],
  [
    'a cgroup v1 container whose parent has the limit',
    {
      ...v1('/ecs/task/abc', '/ecs/task/abc'),
      '/sys/fs/cgroup/memory/memory.limit_in_bytes': `${v1Unlimited}\n`,
      '/sys/fs/cgroup/memory/memory.stat': 'cache 1\nhierarchical_memory_limit 300\nhierarchical_memsw_limit 100\n',
    },
    300,
  ],
  [
    'a cgroup v1 container with a reservation',
    {
      ...v1('/docker/abc', '/docker/abc'),
      '/sys/fs/cgroup/memory/memory.limit_in_bytes': '2000\n',
      '/sys/fs/cgroup/memory/memory.soft_limit_in_bytes': '128\n',
    },
    2000,
  ],
  [
    'a cgroup v1 unit without a limit',
    {
      ...v1('/system.slice/a.service', '/'),
      '/sys/fs/cgroup/memory/system.slice/a.service/memory.limit_in_bytes': `${v1Unlimited}\n`,
    },
    Infinity,
  ],
  [
    'a cgroup v1 unit inside a container',
    { ...v1('/docker/abc/a.service', '/docker/abc'), '/sys/fs/cgroup/memory/a.service/memory.limit_in_bytes': '400\n' },
    400,
  ],
  [
    'a cgroup v2 container',
    { ...v2('/'), '/sys/fs/cgroup/memory.max': '256\n', '/sys/fs/cgroup/memory.low': '64\n' },
    256,
  ],
  [
    'a cgroup v2 unit in a slice with a lower limit',
    {
      ...v2('/small.slice/a.service'),
      '/sys/fs/cgroup/small.slice/memory.max': '300\n',
      '/sys/fs/cgroup/small.slice/a.service/memory.max': '2000\n',
      '/sys/fs/cgroup/small.slice/a.service/memory.high': 'max\n',
    },
    300,
  ],
  ['a cgroup v2 unit with MemoryHigh', { ...v2('/a.service'), '/sys/fs/cgroup/a.service/memory.high': '500\n' }, 500],
])('the memory limit of %s', (_, files, bytes) => {
  expect(cgroupLimitBytes((path) => files[path] ?? '')).toBe(bytes);
});
