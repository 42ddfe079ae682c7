/** Virtual scrolling for long lists. Only the rows near the viewport are rendered, and spacers replace the rest. */
import type { RefObject } from 'preact';
import { useEffect, useMemo, useRef, useState } from 'preact/hooks';

/** The height rendered beyond each end of the viewport, in px, so that fast scrolling shows no gap. */
const overscanPx = 800;
/** Lists up to this length are rendered completely, so that the browser's search finds every row. */
const fullRenderMax = 200;

export interface VirtualRange {
  readonly first: number;
  /** The exclusive end index. */
  readonly last: number;
  /** The heights of the spacers above and below the rendered rows, in px. */
  readonly above: number;
  readonly below: number;
  /** Must be attached to an element at the top of the list. */
  readonly ref: RefObject<HTMLDivElement | null>;
}

export function useVirtualList(heights: readonly number[]): VirtualRange {
  const ref = useRef<HTMLDivElement>(null);
  const [view, setView] = useState({ top: 0, height: 0 });
  const tops = useMemo(() => {
    const sums = [0];
    for (const height of heights) sums.push(sums.at(-1)! + height);
    return sums;
  }, [heights]);
  const isLong = heights.length > fullRenderMax;
  useEffect(() => {
    if (!isLong) return undefined;
    const measure = (): void => {
      const start = ref.current?.getBoundingClientRect().top ?? 0;
      setView({ top: -start, height: innerHeight });
    };
    measure();
    addEventListener('scroll', measure, { passive: true });
    addEventListener('resize', measure);
    return () => {
      removeEventListener('scroll', measure);
      removeEventListener('resize', measure);
    };
  }, [isLong, heights]);
  if (!isLong) return { first: 0, last: heights.length, above: 0, below: 0, ref };
  const first = rowAt(tops, view.top - overscanPx);
  const last = Math.min(heights.length, rowAt(tops, view.top + view.height + overscanPx) + 1);
  return { first, last, above: tops[first]!, below: tops.at(-1)! - tops[last]!, ref };
}

/** Finds the row at a vertical offset by binary search. */
function rowAt(tops: readonly number[], px: number): number {
  let low = 0;
  let high = tops.length - 2;
  while (low < high) {
    const middle = Math.ceil((low + high) / 2);
    if (tops[middle]! <= px) low = middle;
    else high = middle - 1;
  }
  return Math.max(0, low);
}
