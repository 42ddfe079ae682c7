/** What has changed, for those who hear the page. */
import { signal } from '@preact/signals';
import type { JSX } from 'preact';

const said = signal('');
/** Between two announcements, ms: whoever listens is not to be talked over. */
const restMs = 5_000;
let lastMs = 0;
let waiting: ReturnType<typeof setTimeout> | undefined;

/** Said at once, as the answer to what somebody did. */
export function say(text: string): void {
  said.value = text;
}

/** Said when there was quiet for a while; of several the last. */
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
