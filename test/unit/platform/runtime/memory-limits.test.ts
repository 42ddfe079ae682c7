import { expect, test } from 'vitest';
import { adaptedHeapOption } from '../../../../src/platform/runtime/memory-limits.ts';

const mb = 1024 * 1024;
const plain = { argv: ['node', 'portolan', 'agent'], execArgv: [], env: {} };

test.each([
  [512, 246, '--max-old-space-size=422'],
  [24_000, 4_074, '--max-old-space-size=22736'],
  [128, 246, undefined],
  [300, 4_074, '--max-old-space-size=221'],
])('with %i MB of memory and a heap limit of %i MB, the option is %s', (available, current, option) => {
  expect(adaptedHeapOption(plain, available * mb, current * mb)).toBe(option);
});

test.each([
  ['a limit in NODE_OPTIONS', { env: { NODE_OPTIONS: '--no-warnings --max_old_space_size=100' } }],
  ['a limit on the command line', { execArgv: ['--max-old-space-size=100'] }],
  ['a limit in percent', { env: { NODE_OPTIONS: '--max-old-space-size-percentage=10' } }],
  ['a limit of the whole heap', { execArgv: ['--max-heap-size=100'] }],
  ['an inherited descriptor', { argv: [...plain.argv, '-config-file=/dev/fd/3'] }],
  ['a channel to the parent process', { channel: {} }],
])('a process with %s keeps its heap limit', (_, invocation) => {
  expect(adaptedHeapOption({ ...plain, ...invocation }, 512 * mb, 246 * mb)).toBeUndefined();
});
