import { beforeEach, expect, test } from 'vitest';
import { Validity } from '../../../src/lib/index.ts';

let isOn: boolean;
let answers: 'all' | 'stale' | 'none';
let validity: Validity;

beforeEach(() => {
  isOn = true;
  answers = 'all';
  validity = new Validity({
    isOn: () => isOn,
    answersReads: (allowStale) => answers === 'all' || (allowStale && answers === 'stale'),
  });
});

const editions = (): readonly (number | undefined)[] => [
  validity.ofCluster(false),
  validity.ofCluster(true),
  validity.ofAgent(),
];

test.each([
  ['clusterChanged', [true, true, false]],
  ['agentChanged', [false, false, true]],
  ['allChanged', [true, true, true]],
] as const)('%s starts a new generation for the affected responses', (change, isNew) => {
  const before = editions();
  expect(before).toEqual(editions());
  validity[change]();
  expect(editions().map((edition, at) => edition !== before[at])).toEqual(isNew);
});

test('there is no generation for reads that need another server', () => {
  answers = 'stale';
  expect(editions().map((edition) => edition !== undefined)).toEqual([false, true, true]);
  answers = 'none';
  expect(editions().map((edition) => edition !== undefined)).toEqual([false, false, true]);
});

test('there is no generation while caching is disabled', () => {
  isOn = false;
  expect(editions()).toEqual([undefined, undefined, undefined]);
});

test('with ACLs, a permission change starts new generations, and there is none while tokens resolve remotely', () => {
  let rights: number | undefined = 1;
  validity = new Validity({ isOn: () => isOn, answersReads: () => true, rights: () => rights });
  const before = editions();
  rights = 2;
  expect(editions().map((edition, at) => edition !== before[at])).toEqual([true, true, true]);
  rights = undefined;
  expect(editions()).toEqual([undefined, undefined, undefined]);
});
