/** Time formatting that updates every second. */
import { signal } from '@preact/signals';
import { formatTime, formatDuration } from '../../views/index.ts';

/** The current time, in ms. */
export const now = signal(Date.now());
setInterval(() => {
  if (!document.hidden) now.value = Date.now();
}, 1_000);

/** Formats an age as `36 s`, `4 min`, `2 h` or `6 days`. */
export const age = (sinceMs: number): string => formatDuration(now.value - sinceMs);

/** Formats a time as `14:41:26`, with the date if it is not today. */
export const clock = (ms: number): string => formatTime(ms, now.value);
