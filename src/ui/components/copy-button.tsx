/** What stands in monospace is there to be copied: a click does it. */
import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { say } from './live-region.tsx';

/** How long it says "copied", ms. */
const doneMs = 1_500;

export function Copy({ text, children }: { readonly text: string; readonly children?: string }): JSX.Element {
  const [done, setDone] = useState(false);
  const copy = async (event: MouseEvent): Promise<void> => {
    const button = event.currentTarget as HTMLElement;
    try {
      await navigator.clipboard.writeText(text);
      setDone(true);
      say('Copied');
      setTimeout(() => setDone(false), doneMs);
    } catch {
      // Without HTTPS or localhost there is no clipboard: the text is selected for the keyboard's own copy.
      getSelection()?.selectAllChildren(button);
      say('Selected, copy it with your keyboard');
    }
  };
  return (
    <button type="button" class={`copy${done ? ' done' : ''}`} data-copy={text} onClick={(event) => void copy(event)}>
      <span class="sr">Copy </span>
      <span>{children ?? text}</span>
    </button>
  );
}
