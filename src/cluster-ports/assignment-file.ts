/**
 * Stores the assignments of cluster ports in the data directory, as `{"ports": [[56012, "DIGEST"], ...]}`. The port
 * that has been free for the longest time is first.
 */
import type { FileStore, Logger } from '../interfaces/index.ts';
import { messageOf } from '../lib/index.ts';
import type { Assignment } from './port-assignments.ts';

const path = 'cluster-ports.json';

export class AssignmentFile {
  readonly #files: FileStore | undefined;
  readonly #logger: Logger;
  #lastWrite: Promise<void> = Promise.resolve();
  /** The write that waits for the one in progress. All changes until it starts share it. */
  #nextWrite: Promise<void> | undefined;

  /** @param files Undefined if the agent has no data directory. */
  constructor(files: FileStore | undefined, logger: Logger) {
    this.#files = files;
    this.#logger = logger;
  }

  /** Returns no assignments if the file is missing or damaged. */
  async read(): Promise<readonly Assignment[]> {
    try {
      const text = await this.#files?.read(path);
      if (text === undefined) return [];
      const ports = (JSON.parse(text) as { readonly ports?: unknown } | null)?.ports;
      if (Array.isArray(ports) && ports.every(isAssignment)) return ports;
      throw new Error('it is not a list of ports');
    } catch (error) {
      this.#logger.warn('cannot read the assigned cluster ports; registered services keep theirs', {
        file: path,
        error: messageOf(error),
      });
      return [];
    }
  }

  /** Resolves when the current assignments are durable. */
  write(current: () => readonly Assignment[]): Promise<void> {
    const write = async (): Promise<void> => {
      this.#nextWrite = undefined;
      await this.#files?.write(path, `${JSON.stringify({ ports: current() })}\n`, { sync: true });
    };
    this.#nextWrite ??= this.#lastWrite.then(write, write);
    this.#lastWrite = this.#nextWrite;
    return this.#nextWrite;
  }
}

function isAssignment(value: unknown): value is Assignment {
  return Array.isArray(value) && Number.isInteger(value[0]) && typeof value[1] === 'string';
}
