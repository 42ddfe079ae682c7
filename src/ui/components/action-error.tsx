/** Why something was not done, where one tried to do it. */
import type { JSX } from 'preact';

export function Problem({ text }: { readonly text: string }): JSX.Element | null {
  if (text === '') return null;
  return (
    <p class="note crit" role="alert">
      {text}
    </p>
  );
}
