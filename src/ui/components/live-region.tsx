/** An ARIA live region that announces changes to screen readers. */
import { signal } from '@preact/signals';
import type { JSX } from 'preact';

const said = signal('');
/** The minimum time between two throttled announcements, in ms, so that they do not interrupt each other. */
const restMs = 5_000;
let lastMs = 0;
let waiting: ReturnType<typeof setTimeout> | undefined;

/** Announces `text` immediately, as feedback for a user action. */
export function say(text: string): void {
  said.value = text;
}

/** Announces `text` after the throttle interval. A newer call replaces a pending announcement. */
export function tell(text: string): void {
  clearTimeout(waiting);
  waiting = setTimeout(
    () => {
      lastMs = Date.now();
      said.value = text;
    },
    Math.max(0, lastMs + restMs - Date.now()),
  );
}

export function Announcer(): JSX.Element {
  return (
    <p class="sr" role="status">
      {said.value}
    </p>
  );
}
