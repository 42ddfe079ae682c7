/**
 * Decides when the supervisor is told that the agent is ready. Programs that start after the agent need its servers, so
 * readiness follows the first LAN join. The wait is limited, so that a missing cluster cannot block a system's boot.
 */
import type { Config } from '../base/config/index.ts';
import type { Clock, Timer } from '../base/interfaces/index.ts';

/** The maximum wait for the first join, in ms. It must end before systemd's default start timeout of 90 s. */
export const joinWaitMsMax = 30_000;

interface ReadinessOptions {
  readonly join: Pick<Config['join'], 'start' | 'retry'>;
  /** Resolves when `retry_join` has succeeded, or when the agent has found a server in another way. */
  readonly joined: Promise<void>;
  /** Reports readiness with a status for operators. It may be called again with a new status. Never rejects. */
  readonly notify: (status: string) => Promise<void>;
  readonly clock: Clock;
}

export class Readiness {
  readonly #options: ReadinessOptions;
  #deadline: Timer | undefined;
  /** The latest notification. The next one waits for it, so that an earlier status cannot replace a later one. */
  #notifying = Promise.resolve();

  constructor(options: ReadinessOptions) {
    this.#options = options;
  }

  /** Starts the time limit. Call it when the agent serves local requests. */
  startDeadline(): void {
    this.#deadline = this.#options.clock.after(joinWaitMsMax, () => {
      this.#report('Still joining the cluster; "portolan doctor" shows why');
    });
  }

  /** Reports readiness as soon as the agent has joined. Call it when the start-up has succeeded. */
  async reportWhenJoined(): Promise<void> {
    const { join, joined } = this.#options;
    // The join of `start_join` is part of the start-up, so it has already succeeded.
    if (join.start.length === 0 && join.retry.length > 0) await joined;
    this.#deadline?.cancel();
    this.#report('Running');
  }

  #report(status: string): void {
    this.#notifying = this.#notifying.then(() => this.#options.notify(status));
  }
}
