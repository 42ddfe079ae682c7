/**
 * Collects the notes about one container. Notes quote its labels and appear in the log and the API, so their number and
 * length are limited and secrets are redacted.
 *
 * A note is a warning unless it is added with `addInformation`. A warning marks the container's row in `ps`, `top` and
 * the web UI.
 */
import type { NoteTopics } from '../../../base/model/index.ts';
import { noteLengthMax, notesMax } from './per-container-limits.ts';
import { withoutUrlSecrets } from './secret-redaction.ts';

export class ContainerNotes {
  readonly #notes = new Set<string>();
  readonly #information = new Set<string>();
  #isIncomplete = false;
  topics: NoteTopics | undefined;

  add(note: string, topic?: keyof NoteTopics): void {
    if (topic !== undefined) this.topics = { [topic]: printable(note), ...this.topics };
    if (this.#notes.size < notesMax) this.#notes.add(printable(note));
    else this.#isIncomplete ||= !this.#notes.has(printable(note));
  }

  /** Adds a note that needs no action from the user. It appears only in the details of the container. */
  addInformation(note: string, topic?: keyof NoteTopics): void {
    this.add(note, topic);
    if (this.#notes.has(printable(note))) this.#information.add(printable(note));
  }

  addAll(notes: Iterable<string>, topic?: keyof NoteTopics): void {
    for (const note of notes) this.add(note, topic);
  }

  /** Adds a note that explains why services are missing. It is kept even if the list is full. */
  addImportant(note: string): void {
    this.#notes.add(printable(note));
  }

  warnings(): string[] {
    return [...this.#notes].filter((note) => !this.#information.has(note));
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
