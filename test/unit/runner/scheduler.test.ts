import { expect, test } from 'vitest';
import { nextStep, type Schedulable } from '../../runner/scheduler.ts';

const step = (suite: string, expectedSeconds: number, schedule?: 'alone' | 'light'): Schedulable => ({
  suite,
  expectedSeconds,
  schedule,
});
const busy = { cores: 2, hasIdleTime: false };
const idle = { cores: 2, hasIdleTime: true };
const [short, long, engine] = [step('e2e', 10), step('interop', 60), step('engine', 90)];
const [alone, light] = [step('e2e', 5, 'alone'), step('interop', 20, 'light')];

test('the longest step starts first', () => {
  expect(nextStep([short, long, light], [], busy)).toBe(long);
});

test('more steps than cores run only while the CPU has idle time, and at most three more', () => {
  expect(nextStep([short], [long], busy)).toBe(short);
  expect(nextStep([short], [long, long], busy)).toBeUndefined();
  expect(nextStep([short], [long, long, long, long], idle)).toBe(short);
  expect(nextStep([short], [long, long, long, long, long], idle)).toBeUndefined();
});

test('the engine suite runs at most one more file than there are cores', () => {
  expect(nextStep([engine, short], [engine, engine], idle)).toBe(engine);
  expect(nextStep([engine, short], [engine, engine, engine], idle)).toBe(short);
});

test('steps that run alone start before longer ones, without waiting for light steps', () => {
  expect(nextStep([long, alone], [], busy)).toBe(alone);
  expect(nextStep([long, alone], [light, light], busy)).toBe(alone);
});

test('only two light steps run beside a step that runs alone', () => {
  expect(nextStep([long, alone, light], [alone], idle)).toBe(light);
  expect(nextStep([long, alone], [alone], idle)).toBeUndefined();
  expect(nextStep([light], [alone, light, light], idle)).toBeUndefined();
});
