/**
 * Returns the number of insertions, deletions, substitutions and adjacent swaps that turn `a` into `b` (the optimal
 * string alignment distance).
 * @param max once the distance exceeds this, the function may return early with `max + 1`.
 * @param options.swapCost the cost of an adjacent swap. A cost of 2 gives the Levenshtein distance.
 */
export function editDistance(a: string, b: string, max: number, { swapCost = 1 } = {}): number {
  if (Math.abs(a.length - b.length) > max) return max + 1;
  let before: number[] = [];
  let row = Array.from({ length: b.length + 1 }, (_, i) => i);
  for (let i = 1; i <= a.length; i++) {
    const next = [i];
    for (let j = 1; j <= b.length; j++) {
      const same = a[i - 1] === b[j - 1];
      let distance = Math.min(row[j - 1]! + (same ? 0 : 1), row[j]! + 1, next[j - 1]! + 1);
      if (i > 1 && j > 1 && a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1]) {
        distance = Math.min(distance, before[j - 2]! + swapCost);
      }
      next.push(distance);
    }
    if (Math.min(...next) > max) return max + 1;
    before = row;
    row = next;
  }
  return row[b.length]!;
}
