/** Divides a selection between machines. Each machine computes the same division from the committed durations. */
import type { Schedulable } from './scheduler.ts';

/** A step that runs alone keeps its machine from running about this many other steps. */
const aloneWeight = 2;

const weightOf = ({ expectedSeconds, schedule }: Schedulable): number =>
  expectedSeconds * (schedule === 'alone' ? aloneWeight : 1);

/**
 * Returns the steps of one shard, such as `2/6`. Each step, from the longest to the shortest, joins the shortest shard.
 * @throws Error if the text names no shard.
 */
export function shardOf<S extends Schedulable>(steps: readonly S[], shard: string): S[] {
  const [, number = 0, count = 0] = /^(\d{1,3})\/(\d{1,3})$/.exec(shard)?.map(Number) ?? [];
  if (number < 1 || number > count) throw new Error(`--shard=${shard}: expected N/M with N from 1 to M, such as 2/6`);
  const shards = Array.from({ length: count }, () => ({ steps: new Set<S>(), weight: 0 }));
  for (const step of steps.toSorted((a, b) => weightOf(b) - weightOf(a))) {
    const shortest = shards.reduce((best, each) => (each.weight < best.weight ? each : best));
    shortest.steps.add(step);
    shortest.weight += weightOf(step);
  }
  return steps.filter((step) => shards[number - 1]!.steps.has(step));
}
