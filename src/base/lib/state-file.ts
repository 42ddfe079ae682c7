/** Reads and writes one JSON file of the data directory that holds a component's whole state. */
import type { FileStore, Logger } from '../interfaces/index.ts';
import { messageOf } from './text/error-text.ts';

/** A file is `damaged` if it cannot be read, is not JSON, or does not have the expected structure. */
type StoredState<State> =
  | { readonly status: 'loaded'; readonly value: State }
  | { readonly status: 'missing' | 'damaged'; readonly value?: undefined };

interface StateFileOptions<State> {
  /** Undefined if the agent has no data directory. The file is then missing, and every write succeeds. */
  readonly files: FileStore | undefined;
  readonly logger: Logger;
  readonly path: string;
  /** Converts the parsed JSON of any release. Returns undefined if it does not have the expected structure. */
  readonly decode: (document: unknown) => State | undefined;
  /** What happens without the file's content. It completes the warning about a damaged file. */
  readonly consequence: string;
}

export class StateFile<State> {
  readonly #options: StateFileOptions<State>;
  /** The text on the disk, or undefined if it is unknown. */
  #text: string | undefined;
  #lastWrite: Promise<void> = Promise.resolve();
  /** The write that waits for the one in progress. All calls until it starts share it. */
  #nextWrite: { document: () => unknown; readonly done: Promise<void> } | undefined;

  constructor(options: StateFileOptions<State>) {
    this.#options = options;
  }

  /** Never rejects. A damaged file is logged, and stays on the disk until the next write replaces it. */
  async read(): Promise<StoredState<State>> {
    const { files, logger, path, decode, consequence } = this.#options;
    try {
      const text = await files?.read(path);
      if (text === undefined) return { status: 'missing' };
      const value = decode(parse(text));
      if (value === undefined) throw new Error('it does not have the expected structure');
      this.#text = text;
      return { status: 'loaded', value };
    } catch (error) {
      logger.warn(`cannot read ${path} in the data directory; ${consequence}`, { error: messageOf(error) });
      return { status: 'damaged' };
    }
  }

  /**
   * Replaces the file atomically, unless it already has this content. Resolves when the content survives a power cut.
   * @param document is called when the write starts, so that a burst of changes is encoded once.
   * @throws the file store's error. The file then has its old or its new content, and the next call writes again.
   */
  write(document: () => unknown): Promise<void> {
    const start = (): Promise<void> => {
      const latest = this.#nextWrite!.document;
      this.#nextWrite = undefined;
      return this.#replace(`${JSON.stringify(latest())}\n`);
    };
    this.#nextWrite ??= { document, done: this.#lastWrite.then(start, start) };
    this.#nextWrite.document = document;
    return (this.#lastWrite = this.#nextWrite.done);
  }

  /** Like {@link write}, but resolves to whether it succeeded. The file store reports a failing disk as a problem. */
  tryWrite(document: () => unknown): Promise<boolean> {
    return this.write(document).then(
      () => true,
      () => false,
    );
  }

  async #replace(text: string): Promise<void> {
    if (text === this.#text) return;
    this.#text = undefined;
    await this.#options.files?.write(this.#options.path, text, { sync: true });
    this.#text = text;
  }
}

/** The parser's own message quotes the text, which can contain tokens. */
function parse(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    throw new Error('it is not valid JSON');
  }
}

/** Returns the fields of a JSON object, or undefined for any other value. */
export function fieldsOf(value: unknown): Readonly<Record<string, unknown>> | undefined {
  const isObject = typeof value === 'object' && value !== null && !Array.isArray(value);
  return isObject ? (value as Readonly<Record<string, unknown>>) : undefined;
}
