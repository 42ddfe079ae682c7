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
] as const)('%s begins new editions of what it concerns', (change, isNew) => {
  const before = editions();
  expect(before).toEqual(editions());
  validity[change]();
  expect(editions().map((edition, at) => edition !== before[at])).toEqual(isNew);
});

test('there is no edition for who would have to ask others', () => {
  answers = 'stale';
  expect(editions().map((edition) => edition !== undefined)).toEqual([false, true, true]);
  answers = 'none';
  expect(editions().map((edition) => edition !== undefined)).toEqual([false, false, true]);
});

test('there is none at all when nothing is to be remembered', () => {
  isOn = false;
  expect(editions()).toEqual([undefined, undefined, undefined]);
});

test('with ACLs other rights begin new editions, and there is none while others say what tokens may', () => {
  let rights: number | undefined = 1;
  validity = new Validity({ isOn: () => isOn, answersReads: () => true, rights: () => rights });
  const before = editions();
  rights = 2;
  expect(editions().map((edition, at) => edition !== before[at])).toEqual([true, true, true]);
  rights = undefined;
  expect(editions()).toEqual([undefined, undefined, undefined]);
});
