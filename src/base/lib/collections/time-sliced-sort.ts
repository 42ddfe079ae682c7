/** The number of items sorted in one step, which takes a fraction of a millisecond. */
const runMax = 512;
/** The number of items merged between two yields. */
const mergedMax = 64;

/** A stable, time-sliced merge sort. */
export function* sortSliced<T>(items: readonly T[], compare: (a: T, b: T) => number): Generator<void, readonly T[]> {
  let runs: (readonly T[])[] = [];
  for (let at = 0; at < items.length; at += runMax) {
    runs.push(items.slice(at, at + runMax).sort(compare));
    yield;
  }
  while (runs.length > 1) {
    const merged: (readonly T[])[] = [];
    for (let at = 0; at < runs.length; at += 2) {
      merged.push(yield* mergeSliced(runs[at]!, runs[at + 1] ?? [], compare));
    }
    runs = merged;
  }
  return runs[0] ?? [];
}

function* mergeSliced<T>(
  a: readonly T[],
  b: readonly T[],
  compare: (a: T, b: T) => number,
): Generator<void, readonly T[]> {
  const merged: T[] = [];
  let indexA = 0;
  let indexB = 0;
  while (indexA < a.length || indexB < b.length) {
    const isA = indexB === b.length || (indexA < a.length && compare(a[indexA]!, b[indexB]!) <= 0);
    merged.push(isA ? a[indexA++]! : b[indexB++]!);
    if (merged.length % mergedMax === 0) yield;
  }
  return merged;
}
