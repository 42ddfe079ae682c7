/** A button that shows monospace text and copies it when clicked. */
import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { announce } from './live-region.tsx';

/** How long the "copied" confirmation is shown, in ms. */
const doneMs = 1_500;

export function CopyButton({ text }: { readonly text: string }): JSX.Element {
  const [done, setDone] = useState(false);
  const copy = async (event: MouseEvent): Promise<void> => {
    const button = event.currentTarget as HTMLElement;
    try {
      await navigator.clipboard.writeText(text);
    } catch {
      // The clipboard API requires HTTPS or localhost. The fallback selects the visible text, without the screen reader
      // label, and copies the selection.
      getSelection()?.selectAllChildren(button.lastElementChild!);
      if (!document.execCommand('copy')) return announce('Text selected. Press Ctrl+C or Command+C to copy it.');
    }
    setDone(true);
    announce('Copied');
    setTimeout(() => setDone(false), doneMs);
  };
  return (
    <button type="button" class={`copy${done ? ' done' : ''}`} data-copy={text} onClick={(event) => void copy(event)}>
      <span class="sr">Copy </span>
      <span>{text}</span>
    </button>
  );
}

/** A command or a setting to copy, as a block of its own. */
export const Snippet = ({ text }: { readonly text: string }): JSX.Element => (
  <div class="snip">
    <CopyButton text={text} />
  </div>
);
