/** An ARIA live region that announces changes to screen readers. */
import { signal } from '@preact/signals';
import type { JSX } from 'preact';

const announcement = signal('');
/** The minimum time between two throttled announcements, in ms, so that they do not interrupt each other. */
const throttleMs = 5_000;
let lastMs = 0;
let pendingTimer: ReturnType<typeof setTimeout> | undefined;

/** Announces `text` immediately, as feedback for a user action. */
export function announce(text: string): void {
  announcement.value = text;
}

/** Announces `text` after the throttle interval. A newer call replaces a pending announcement. */
export function announceThrottled(text: string): void {
  clearTimeout(pendingTimer);
  pendingTimer = setTimeout(
    () => {
      lastMs = Date.now();
      announcement.value = text;
    },
    Math.max(0, lastMs + throttleMs - Date.now()),
  );
}

export function Announcer(): JSX.Element {
  return (
    <p class="sr" role="status">
      {announcement.value}
    </p>
  );
}
