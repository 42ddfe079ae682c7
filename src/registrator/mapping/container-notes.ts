/**
 * Collects the notes about one container. Notes quote its labels and appear in the log and the API, so their number and
 * length are limited and secrets are redacted.
 */
import { noteLengthMax, notesMax } from '../per-container-limits.ts';
import { withoutUrlSecrets } from './secret-redaction.ts';

export class ContainerNotes {
  readonly #notes = new Set<string>();
  #isIncomplete = false;

  add(note: string): void {
    if (this.#notes.size < notesMax) this.#notes.add(printable(note));
    else this.#isIncomplete ||= !this.#notes.has(printable(note));
  }

  addAll(notes: Iterable<string>): void {
    for (const note of notes) this.add(note);
  }

  /** Adds a note that explains why services are missing. It is kept even if the list is full. */
  addImportant(note: string): void {
    this.#notes.add(printable(note));
  }

  list(): string[] {
    return [...this.#notes, ...(this.#isIncomplete ? [`only the first ${notesMax} notes are shown`] : [])];
  }
}

/**
 * Redacts secrets in the text and limits its length. The middle is removed instead of the end, because a note ends with
 * its advice.
 */
export function printable(text: string): string {
  const safe = withoutUrlSecrets(text);
  if (safe.length <= noteLengthMax) return safe;
  return `${safe.slice(0, noteLengthMax / 2)}…${safe.slice(1 - noteLengthMax / 2)}`;
}
