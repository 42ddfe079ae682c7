/** Times that grow while one looks at them. */
import { signal } from '@preact/signals';
import { clockOf, span } from '../../views/index.ts';

/** The present time, ms. */
export const now = signal(Date.now());
setInterval(() => {
  if (!document.hidden) now.value = Date.now();
}, 1_000);

/** `36 s`, `4 min`, `2 h`, `6 days`. */
export const age = (sinceMs: number): string => span(now.value - sinceMs);

/** `14:41:26`, with the day when it is another. */
export const clock = (ms: number): string => clockOf(ms, now.value);
