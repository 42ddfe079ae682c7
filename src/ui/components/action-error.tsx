/** Shows the error of a failed action next to its controls. */
import type { JSX } from 'preact';

export function ActionError({ text }: { readonly text: string }): JSX.Element | null {
  if (text === '') return null;
  return (
    <p class="note crit" role="alert">
      {text}
    </p>
  );
}
