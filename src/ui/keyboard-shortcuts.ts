/**
 * Single-key shortcuts. They are ignored in form fields and together with Ctrl, Alt or Meta, and the user can disable
 * them.
 */
import { signal } from '@preact/signals';

const offKey = 'portolan-keys-off';

export const keysOn = signal(localStorage.getItem(offKey) === null);

export function setKeysOn(on: boolean): void {
  if (on) localStorage.removeItem(offKey);
  else localStorage.setItem(offKey, 'yes');
  keysOn.value = on;
}

export const keyList: readonly (readonly [string, string])[] = [
  ['/', 'Search'],
  ['j  k', 'Select the next or previous row'],
  ['enter', 'Open the selected row'],
  ['esc', 'Go back, or close the dialog'],
  ['d', 'Copy the dig command'],
  ['c', 'Copy the curl command'],
  ['g then s n h t k o', 'Go to Services, Nodes, This host, Timeline, Key/Value or Operations'],
  ['?', 'Show keyboard shortcuts'],
];

/** How long `g` waits for its second key, in ms. */
const chordMs = 1_500;

export function listenToKeys(actions: {
  readonly open: (dialog: 'find' | 'keys') => void;
  /** Returns the target URLs of the shortcuts `g s`, `g n`, `g h`, `g t`, `g k` and `g o`, in that order. */
  readonly pages: () => readonly string[];
  readonly go: (target: string) => void;
}): void {
  let chordDeadlineMs = 0;
  addEventListener('keydown', (event) => {
    const { target, key } = event;
    if (!(target instanceof HTMLElement) || document.querySelector('dialog[open]') !== null) return;
    if (target.matches('input, textarea, select')) {
      if (key === 'Escape') target.blur();
      return;
    }
    if (!keysOn.value || event.ctrlKey || event.metaKey || event.altKey) return;
    if (Date.now() < chordDeadlineMs) {
      chordDeadlineMs = 0;
      const page = actions.pages()['snhtko'.indexOf(key)];
      if (page !== undefined) actions.go(page);
      return;
    }
    const lines = [...document.querySelectorAll<HTMLElement>('.split-table a.go, .plain a')];
    // Inside a details panel, j and k continue from the row that the panel shows.
    const current = target.closest('.panel') === null ? target : document.querySelector<HTMLElement>('.row.on a.go');
    const at = lines.indexOf(current as HTMLElement);
    if (key === '/') {
      event.preventDefault();
      actions.open('find');
    } else if (key === '?') actions.open('keys');
    else if (key === 'g') chordDeadlineMs = Date.now() + chordMs;
    else if (key === 'j') lines[Math.min(at + 1, lines.length - 1)]?.focus();
    else if (key === 'k') lines[Math.max(at - 1, 0)]?.focus();
    else if (key === 'd' || key === 'c') {
      document.querySelector<HTMLElement>(`.panel [data-copy^="${key === 'd' ? 'dig' : 'curl'}"]`)?.click();
    } else if (key === 'Escape') history.back();
  });
}
