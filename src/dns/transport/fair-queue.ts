/** Shares a listener's CPU time and memory among its clients, so that one busy client cannot starve the others. */

/**
 * The number of queries that start in one iteration of the event loop. An iteration reads up to 32 datagrams, so a
 * backlog builds up here, where it delays only its own client, and not in the kernel's shared receive buffer.
 */
const startsPerIteration = 2;

/** Handles one query. It never rejects. */
type Task = () => Promise<void>;

export class FairQueue {
  readonly #tasksMax: number;
  /** The tasks that have not started, by client. The first client is served next. */
  readonly #queues = new Map<string, Task[]>();
  /** The number of queued and running tasks, by client. */
  readonly #counts = new Map<string, number>();
  #total = 0;
  #isScheduled = false;

  constructor(tasksMax: number) {
    this.#tasksMax = tasksMax;
  }

  /**
   * Queues a task. A client may use at most as many slots as remain free, which always leaves room for other clients.
   * @returns false if the client is at its limit.
   */
  add(client: string, task: Task): boolean {
    const count = this.#counts.get(client) ?? 0;
    if (count >= this.#tasksMax - this.#total) return false;
    this.#counts.set(client, count + 1);
    this.#total++;
    const queue = this.#queues.get(client);
    if (queue === undefined) this.#queues.set(client, [task]);
    else queue.push(task);
    this.#schedule();
    return true;
  }

  #schedule(): void {
    if (this.#isScheduled || this.#queues.size === 0) return;
    this.#isScheduled = true;
    setImmediate(() => {
      this.#isScheduled = false;
      for (let started = 0; started < startsPerIteration; started++) this.#startNext();
      this.#schedule();
    });
  }

  /** Starts the oldest task of the next client in round-robin order. */
  #startNext(): void {
    const [next] = this.#queues;
    if (next === undefined) return;
    const [client, queue] = next;
    const task = queue.shift()!;
    this.#queues.delete(client);
    if (queue.length > 0) this.#queues.set(client, queue);
    void task().then(() => this.#release(client));
  }

  #release(client: string): void {
    const count = this.#counts.get(client)! - 1;
    if (count === 0) this.#counts.delete(client);
    else this.#counts.set(client, count);
    this.#total--;
  }
}
