/** Turns weights into slots, of which the kernel draws one at random. */
import { slotCounts } from './ruleset.ts';

/** How far a target's share of the slots may be from its share of the weights, unless the most slots are in use. */
const relativeErrorMax = 0.1;

/** Returns the number of slots for each weight. Each is at least 1, and their sum is one of the slot counts. */
export function slotsOf(weights: readonly number[]): readonly number[] {
  if (weights.length === 0) return [];
  const divisor = weights.reduce(greatestCommonDivisor);
  const total = sumOf(weights);
  if (slotCounts.includes(total / divisor)) return weights.map((weight) => weight / divisor);
  let slots: readonly number[] = [];
  for (const count of slotCounts.filter((each) => each >= weights.length)) {
    const shares = weights.map((weight) => (count * weight) / total);
    slots = round(shares, count);
    if (slots.every((each, at) => Math.abs(each / shares[at]! - 1) <= relativeErrorMax)) break;
  }
  return slots;
}

/** Rounds the shares to at least 1, and corrects their sum at the shares that this changes the least. */
function round(shares: readonly number[], sum: number): readonly number[] {
  const slots = shares.map((share) => Math.max(1, Math.round(share)));
  const step = Math.sign(sum - sumOf(slots));
  const errorAfterStep = (at: number): number =>
    slots[at]! + step === 0 ? Infinity : Math.abs((slots[at]! + step) / shares[at]! - 1);
  for (let missing = Math.abs(sum - sumOf(slots)); missing > 0; missing--) {
    const errors = slots.map((_, at) => errorAfterStep(at));
    slots[errors.indexOf(Math.min(...errors))]! += step;
  }
  return slots;
}

const sumOf = (numbers: readonly number[]): number => numbers.reduce((sum, each) => sum + each, 0);
const greatestCommonDivisor = (a: number, b: number): number => (b === 0 ? a : greatestCommonDivisor(b, a % b));
