import { spawnSync } from 'node:child_process';
import v8 from 'node:v8';
import { afterEach, beforeEach, describe, expect, type MockInstance, test, vi } from 'vitest';
import {
  busyLooks,
  busyShare,
  calmLooks,
  calmShare,
  flagsOf,
  followLoad,
  HeapPolicy,
  isGcTuningEnabled,
  mayYoungGrow,
  refillMs,
  thriftyBytesMax,
} from '../../../../src/platform/runtime/gc-tuning.ts';

const calm = calmShare / 2;
const between = (calmShare + busyShare) / 2;

function observe(policy: HeapPolicy, share: number, times: number): string {
  for (let look = 0; look < times; look++) policy.observe(share);
  return policy.modeWith(0);
}

test('the heap stays small until there is load', () => {
  const policy = new HeapPolicy();
  expect(observe(policy, calm, 100)).toBe('small');
  expect(observe(policy, between, 100)).toBe('small');
  expect(observe(policy, 1, busyLooks - 1)).toBe('small');
  expect(observe(policy, between, 1)).toBe('small');
  expect(observe(policy, busyShare, busyLooks)).toBe('fast');
});

test('the heap becomes small again only after a sustained idle period', () => {
  const policy = new HeapPolicy();
  observe(policy, 1, busyLooks);
  expect(observe(policy, calm, calmLooks - 1)).toBe('fast');
  expect(observe(policy, calm, 1)).toBe('small');
});

test('moderate load keeps the mode and resets the idle count', () => {
  const policy = new HeapPolicy();
  observe(policy, 1, busyLooks);
  expect(observe(policy, between, 100)).toBe('fast');
  expect(observe(policy, calm, calmLooks - 1)).toBe('fast');
  expect(observe(policy, between, 1)).toBe('fast');
  expect(observe(policy, calm, calmLooks - 1)).toBe('fast');
  expect(observe(policy, calm, 1)).toBe('small');
});

test('a large heap never uses low-memory mode, because each major GC would be long', () => {
  const policy = new HeapPolicy();
  observe(policy, calm, 100);
  expect(policy.modeWith(thriftyBytesMax)).toBe('small');
  expect(policy.modeWith(thriftyBytesMax + 1)).toBe('fast');
  expect(policy.modeWith(thriftyBytesMax)).toBe('small');
});

test('the young generation grows with the used heap', () => {
  const mb = 1024 * 1024;
  const growsTo = (heldMb: number): number => {
    let youngMb = 1;
    while (youngMb < 128 && mayYoungGrow(youngMb * mb, heldMb * mb)) youngMb *= 2;
    return youngMb;
  };
  expect([1, 20, 100, 300, 2_000].map(growsTo)).toEqual([16, 16, 16, 32, 32]);
});

test('buffers count towards the heap limit in fast mode, if V8 supports it', () => {
  const counted = '--external-memory-accounted-in-global-limit';
  expect(flagsOf('fast', 24)).toContain(counted);
  expect(flagsOf('small', 24)).not.toContain(counted);
  expect(flagsOf('fast', 20)).not.toContain(counted);
});

test('repeated major GCs end low-memory mode at once', () => {
  const policy = new HeapPolicy();
  observe(policy, calm, 100);
  policy.collected(0);
  policy.collected(refillMs);
  expect(policy.modeWith(0)).toBe('small');
  policy.collected(refillMs * 1.5);
  expect(observe(policy, calm, calmLooks - 1)).toBe('fast');
  expect(observe(policy, calm, 1)).toBe('small');
});

test.each([
  ['20.19.0', undefined, true],
  ['24.1.0', '', true],
  ['24.1.0', 'off', false],
  ['24.1.0', 'false', false],
  ['25.0.0', undefined, false],
  ['26.0.0', undefined, false],
])('on Node.js %s with PORTOLAN_GC_TUNING=%s, tuning is enabled: %s', (version, setting, expected) => {
  expect(isGcTuningEnabled(version, { PORTOLAN_GC_TUNING: setting })).toBe(expected);
});

/** On other versions the agent sets no flags, so what V8 does with them does not matter. */
const isTuned = isGcTuningEnabled(process.versions.node, {});

test.runIf(isTuned)('V8 stops growing the young generation when the flag is set at run time', () => {
  const sizeAfter = (factor: number): number => {
    const work = `
      const v8 = require('node:v8');
      v8.setFlagsFromString('--semi-space-growth-factor=${factor}');
      for (let at = 0, kept = []; at < 1e6; at++) if (kept.push({ at, kept: [at] }) > 2e4) kept = [];
      console.log(v8.getHeapSpaceStatistics().find(({ space_name }) => space_name === 'new_space').space_size);`;
    return Number(spawnSync(process.execPath, ['--eval', work], { encoding: 'utf8' }).stdout);
  };
  expect(sizeAfter(1)).toBeLessThan(sizeAfter(2) / 2);
});

describe('at run time', () => {
  let given: MockInstance<typeof v8.setFlagsFromString>;
  let collected: () => void;

  beforeEach(() => {
    vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
    given = vi.spyOn(v8, 'setFlagsFromString').mockReturnValue();
    vi.stubGlobal(
      'PerformanceObserver',
      class {
        constructor(tell: (list: object) => void) {
          collected = () => tell({ getEntries: () => [] });
        }
        observe(): void {}
      },
    );
    followLoad('little memory');
    vi.advanceTimersToNextTimer();
  });
  afterEach(() => {
    vi.unstubAllGlobals();
    vi.restoreAllMocks();
    vi.useRealTimers();
  });

  test.runIf(isTuned)('V8 accepts every flag, and the memory reducer is limited to one run', () => {
    const flags = given.mock.calls.map(([flag]) => flag);
    expect(flags).toContainEqual(expect.stringMatching(/^--(no-)?optimize-for-size$/));
    expect(flags).toContainEqual(expect.stringMatching(/^--memory-reducer-(single-gc|gc-count=1)$/));
    expect(spawnSync(process.execPath, [...flags, '--eval', '0'], { encoding: 'utf8' })).toMatchObject({
      status: 0,
      stderr: '',
    });
  });

  test('the goal of short pauses never enables low-memory mode', () => {
    vi.clearAllTimers();
    given.mockClear();
    followLoad('short pauses');
    vi.advanceTimersByTime(60_000);
    const flags = given.mock.calls.map(([flag]) => flag);
    expect(flags.filter((flag) => flag.endsWith('optimize-for-size'))).toEqual(['--no-optimize-for-size']);
  });

  test('the growth percentage stays constant while a fast heap grows', () => {
    vi.clearAllTimers();
    given.mockClear();
    const statistics = v8.getHeapStatistics();
    const holding = vi.spyOn(v8, 'getHeapStatistics');
    followLoad('short pauses');
    for (const heldBytes of [1, thriftyBytesMax, thriftyBytesMax * 2, thriftyBytesMax * 20]) {
      holding.mockReturnValue({ ...statistics, used_heap_size: heldBytes });
      vi.advanceTimersToNextTimer();
    }
    const flags = given.mock.calls.map(([flag]) => flag);
    expect(flags.filter((flag) => flag.startsWith('--heap-growing-percent'))).toEqual(['--heap-growing-percent=100']);
  });

  test('the mode is evaluated on each collection, not only on each sample', () => {
    const statistics = v8.getHeapStatistics();
    const holding = vi.spyOn(v8, 'getHeapStatistics');
    const after = (heldBytes: number): string | undefined => {
      holding.mockReturnValue({ ...statistics, used_heap_size: heldBytes });
      collected();
      return given.mock.calls.map(([flag]) => flag).findLast((flag) => flag.endsWith('optimize-for-size'));
    };
    expect(after(1)).toBe('--optimize-for-size');
    expect(after(thriftyBytesMax * 2)).toBe('--no-optimize-for-size');
    expect(after(1)).toBe('--optimize-for-size');
  });
});
