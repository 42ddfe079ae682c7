/** Remembers which ports of the running containers have listened, so that a restart of the agent need not read them again. */
import type { FileStore, Logger } from '../../../../base/interfaces/index.ts';
import { fieldsOf, StateFile } from '../../../../base/lib/index.ts';

interface OpenedRun {
  /** The container's `StartedAt`. */
  readonly startedAt: string;
  readonly ports: readonly number[];
}

type Runs = Map<string, OpenedRun>;

export class OpenedPorts {
  readonly #file: StateFile<Runs>;
  /** The runs by container ID. */
  readonly #runs: Runs = new Map();
  /** The stored runs that nobody has asked for yet. */
  #stored: Runs = new Map();
  #loading: Promise<unknown> | undefined;

  /** @param files Undefined if the agent has no data directory. */
  constructor(files: FileStore | undefined, logger: Logger) {
    const consequence = 'the agent reads the ports of the running containers again';
    this.#file = new StateFile({ files, logger, path: 'opened-ports.json', consequence, decode });
  }

  async of(containerId: string, startedAt: string): Promise<readonly number[]> {
    await (this.#loading ??= this.#file.read().then(({ value }) => (this.#stored = value ?? new Map())));
    const run = this.#runs.get(containerId) ?? this.#stored.get(containerId);
    this.#stored.delete(containerId);
    if (run?.startedAt !== startedAt) return [];
    this.#runs.set(containerId, run);
    return run.ports;
  }

  /** A lost write only causes one further read, so nothing waits for it. */
  record(containerId: string, run: OpenedRun): void {
    this.#runs.set(containerId, run);
    void this.#file.tryWrite(() => Object.fromEntries([...this.#stored, ...this.#runs]));
  }

  /** The next write omits the container. */
  forget(containerId: string): void {
    this.#runs.delete(containerId);
  }

  /** Forgets the containers that have ended while the agent was down. Call it after the first scan of all engines. */
  forgetUnclaimed(): void {
    this.#stored.clear();
  }
}

function decode(document: unknown): Runs | undefined {
  const isRun = (entry: [string, unknown]): entry is [string, OpenedRun] => {
    const { startedAt, ports } = fieldsOf(entry[1]) ?? {};
    return typeof startedAt === 'string' && Array.isArray(ports) && ports.every(Number.isInteger);
  };
  const stored = fieldsOf(document);
  return stored && new Map(Object.entries(stored).filter(isRun));
}
