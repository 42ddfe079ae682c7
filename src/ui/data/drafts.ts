/**
 * Keeps unsaved form input outside the forms, so that it survives navigation, a lost connection and a new login. Drafts
 * can contain secrets, so they stay in memory, and the browser asks for confirmation before it unloads them.
 */
import { signal } from '@preact/signals';

interface Draft {
  /** Names the edited object, such as `policy web`. */
  readonly label: string;
  readonly value: unknown;
}

/** The drafts by the URL of their form. */
export const drafts = signal<ReadonlyMap<string, Draft>>(new Map());

/** Returns the draft of the form at `url`, and a function that replaces it or, for undefined, discards it. */
export function useDraft<T>(url: string, label: string): readonly [T | undefined, (value: T | undefined) => void] {
  const setDraft = (value: T | undefined): void => {
    const next = new Map(drafts.peek());
    if (value === undefined) next.delete(url);
    else next.set(url, { label, value });
    drafts.value = next;
  };
  return [drafts.value.get(url)?.value as T | undefined, setDraft];
}

export function discardDrafts(urls: readonly string[]): void {
  drafts.value = new Map([...drafts.peek()].filter(([url]) => !urls.includes(url)));
}

addEventListener('beforeunload', (event) => {
  if (drafts.peek().size > 0) event.preventDefault();
});
