/** Status indicators. Each state has a shape, a colour and a word, because some users cannot distinguish colours. */
import type { JSX } from 'preact';
import type { State } from '../../views/index.ts';

const shapes: Readonly<Record<State, JSX.Element>> = {
  passing: <circle cx="8" cy="8" r="4.5" />,
  unchecked: <circle class="line" cx="8" cy="8" r="4" />,
  warning: <path d="M8 1.5 15.5 14.5H.5Z" />,
  critical: <path d="M8 0 16 8 8 16 0 8Z" />,
  stopping: (
    <>
      <path d="M8 3a5 5 0 0 0 0 10Z" />
      <circle class="line" cx="8" cy="8" r="5" />
    </>
  ),
  none: <circle class="line" cx="8" cy="8" r="4.5" stroke-dasharray="2.4 2.3" />,
};

export const stateClasses: Readonly<Record<State, string>> = {
  passing: 'ok',
  unchecked: 'off',
  warning: 'warn',
  critical: 'crit',
  stopping: 'off',
  none: 'off',
};

export const shapeOf = (state: State): JSX.Element => shapes[state];

export function StatusIcon({ state }: { readonly state: State }): JSX.Element {
  return (
    <svg class={`mark ${stateClasses[state]}`} viewBox="0 0 16 16" aria-hidden="true">
      {shapes[state]}
    </svg>
  );
}

/** A status icon in a semicircular notch of the split table's divider. */
export function DividerIcon({ state }: { readonly state: State }): JSX.Element {
  return (
    <svg class="status-icon" viewBox="0 0 32 32" aria-hidden="true">
      <path class="notch" d="M18 3.5H16.25A12.5 12.5 0 0 0 16.25 28.5H18Z" />
      <path class="outline" d="M16.25 3A13 13 0 0 0 16.25 29" />
      <g class={`mark ${stateClasses[state]}`} transform="translate(8.25 8)">
        {shapes[state]}
      </g>
    </svg>
  );
}
