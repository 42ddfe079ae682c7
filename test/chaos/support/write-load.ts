/**
 * Generates writes during a fault and records which were acknowledged. Every write has its own key, so each
 * acknowledged write must be present afterwards and cannot have been overwritten.
 */
import type { Member } from '../../helpers/agents/cluster.ts';

export interface WriteLoadOptions {
  /** Returns the agents to write to. It is called for each write. */
  readonly targets: () => readonly Member[];
  readonly prefix: string;
  readonly writers?: number;
  /** The pause between two writes of a writer (ms). */
  readonly restMs?: number;
}

const writersDefault = 4;
const restMsDefault = 5;
/** The request timeout (ms). It exceeds the 7 s for which a server holds a request while there is no leader. */
const requestTimeoutMs = 10_000;
/** The backoff after an error (ms). */
const afterErrorMs = 50;

interface KeyList {
  readonly Key: string;
  readonly Value: string | null;
}

export class WriteLoad {
  readonly #options: WriteLoadOptions;
  readonly #acknowledged = new Map<string, string>();
  readonly #errors: string[] = [];
  readonly #stopped = new AbortController();
  readonly #done: Promise<unknown>;

  constructor(options: WriteLoadOptions) {
    this.#options = options;
    const { writers = writersDefault } = options;
    this.#done = Promise.all(Array.from({ length: writers }, (_, at) => this.#write(at)));
  }

  get acknowledged(): number {
    return this.#acknowledged.size;
  }

  /** One message per failed write. */
  get errors(): readonly string[] {
    return this.#errors;
  }

  async stop(): Promise<void> {
    this.#stopped.abort();
    await this.#done;
  }

  /** Returns the acknowledged writes that are missing from the local state of `member`. */
  async missingAt(member: Member): Promise<readonly string[]> {
    const { prefix } = this.#options;
    const pairs = await member.get<KeyList[]>(`/v1/kv/${prefix}/?recurse&stale`, { timeoutMs: 60_000 });
    const found = new Map(pairs.map(({ Key, Value }) => [Key, Buffer.from(Value ?? '', 'base64').toString()]));
    return [...this.#acknowledged].filter(([key, value]) => found.get(key) !== value).map(([key]) => key);
  }

  async #write(writer: number): Promise<void> {
    const { targets, prefix, restMs = restMsDefault } = this.#options;
    for (let count = 0; !this.#stopped.signal.aborted; count++) {
      const list = targets();
      const target = list[(writer + count) % list.length];
      const key = `${prefix}/${writer}/${count}`;
      const value = `value of ${key}`;
      try {
        if (target === undefined) throw new Error('no target is running');
        const { status, text } = await target.request('PUT', `/v1/kv/${key}`, {
          body: value,
          timeoutMs: requestTimeoutMs,
        });
        if (status !== 200 || text.trim() !== 'true') throw new Error(`${target.name}: ${status} ${text.trim()}`);
        this.#acknowledged.set(key, value);
        await pause(restMs);
      } catch (error) {
        this.#errors.push(String(error));
        await pause(afterErrorMs);
      }
    }
  }
}

function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
