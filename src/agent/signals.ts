/**
 * Handles process signals.
 * - SIGHUP reloads the configuration.
 * - SIGINT and SIGTERM stop the agent, with or without a graceful leave. A second one aborts the leave. During
 *   shutdown, either one exits the process at once.
 * - SIGPIPE, SIGUSR1 and SIGUSR2 are ignored. Unlike in Consul, they never abort a leave.
 */
import type { Config } from '../base/config/index.ts';
import type { Clock, Logger } from '../base/interfaces/index.ts';

/** The timeout of a leave that a signal started, in ms. */
const leaveLimitMs = 15_000;

export type EndSignal = 'SIGINT' | 'SIGTERM';

/** The signal names that Go, and therefore Consul's log, uses. */
const goNames: Readonly<Record<EndSignal | 'SIGHUP', string>> = {
  SIGINT: 'interrupt',
  SIGTERM: 'terminated',
  SIGHUP: 'hangup',
};

export interface SignalPolicy {
  /** Whether SIGINT stops the agent without leaving the cluster. */
  readonly skipLeaveOnInterrupt: boolean;
  /** Whether SIGTERM makes the agent leave the cluster. */
  readonly leaveOnTerminate: boolean;
  /** The signals after which a stop without a leave exits with code 0. After the others, the code is 1, as in Consul. */
  readonly exitZeroOn: readonly EndSignal[];
}

/** Derives the policy from the configuration and from `PORTOLAN_EXIT_ZERO_ON_STOP`, which the supervisor sets. */
export function signalPolicyOf(
  config: Pick<Config, 'skipLeaveOnInterrupt' | 'leaveOnTerminate' | 'isLeaveOnTerminateSet'>,
  variables: NodeJS.ProcessEnv,
  logger: Logger,
): SignalPolicy {
  const policy = { skipLeaveOnInterrupt: config.skipLeaveOnInterrupt, leaveOnTerminate: config.leaveOnTerminate };
  const value = variables['PORTOLAN_EXIT_ZERO_ON_STOP'] || 'never';
  if (value === 'always') return { ...policy, exitZeroOn: ['SIGINT', 'SIGTERM'] };
  if (value === 'unless-configured') return { ...policy, exitZeroOn: config.isLeaveOnTerminateSet ? [] : ['SIGTERM'] };
  if (value !== 'never') {
    logger.warn('ignoring PORTOLAN_EXIT_ZERO_ON_STOP, which must be always, unless-configured or never', { value });
  }
  return { ...policy, exitZeroOn: [] };
}

export interface SignalActions {
  reload(): Promise<void>;
  leave(): Promise<void>;
  /** Stops all components in order, then exits the process. */
  exit(code: number): void;
  /** Exits the process immediately. */
  abort(code: number): void;
}

export class SignalHandler {
  readonly #logger: Logger;
  readonly #clock: Clock;
  readonly #policy: SignalPolicy;
  readonly #actions: SignalActions;
  #leaving = false;
  #exiting = false;

  constructor(dependencies: {
    readonly logger: Logger;
    readonly clock: Clock;
    readonly policy: SignalPolicy;
    readonly actions: SignalActions;
  }) {
    this.#logger = dependencies.logger;
    this.#clock = dependencies.clock;
    this.#policy = dependencies.policy;
    this.#actions = dependencies.actions;
  }

  hangup(): void {
    this.#logger.info('Caught', { signal: goNames.SIGHUP });
    this.#actions.reload().catch((error: unknown) => this.#logger.error('Reload config failed', { error }));
  }

  end(signal: EndSignal): void {
    this.#logger.info('Caught', { signal: goNames[signal] });
    if (this.#leaving || this.#exiting) {
      this.#logger.info('Caught second signal, Exiting', { signal: goNames[signal] });
      // If a shutdown is already in progress, it may be hung, so the process exits immediately.
      if (this.#exiting) this.#actions.abort(1);
      else this.#exit(1);
      return;
    }
    const graceful = signal === 'SIGINT' ? !this.#policy.skipLeaveOnInterrupt : this.#policy.leaveOnTerminate;
    if (!graceful) {
      this.#logger.info('Graceful shutdown disabled. Exiting');
      this.#exit(this.#policy.exitZeroOn.includes(signal) ? 0 : 1);
      return;
    }
    this.#leave(leaveLimitMs);
  }

  /**
   * Whether a graceful leave has begun. The leave also stops the components, so the caller must not stop them again.
   */
  get isLeaving(): boolean {
    return this.#leaving;
  }

  /**
   * Handles a leave request from the API. The agent leaves the cluster without a timeout and then exits. A second call
   * has no effect.
   */
  leave(): void {
    this.#leave(undefined);
  }

  #leave(limitMs: number | undefined): void {
    if (this.#leaving) return;
    this.#leaving = true;
    this.#logger.info('Gracefully shutting down agent...');
    const limit =
      limitMs === undefined
        ? undefined
        : this.#clock.after(limitMs, () => {
            this.#logger.error('Timeout on graceful leave. Exiting');
            this.#exit(1);
          });
    this.#actions.leave().then(
      () => {
        limit?.cancel();
        this.#logger.info('Graceful exit completed');
        this.#exit(0);
      },
      (error: unknown) => {
        limit?.cancel();
        this.#logger.error('Error on leave', { error });
        this.#exit(1);
      },
    );
  }

  #exit(code: number): void {
    this.#exiting = true;
    this.#actions.exit(code);
  }
}

/** Routes the process's signals to `handler`. @returns a function that removes the listeners. */
export function installSignalHandlers(handler: SignalHandler): () => void {
  const hangup = (): void => handler.hangup();
  const interrupt = (): void => handler.end('SIGINT');
  const terminate = (): void => handler.end('SIGTERM');
  const ignore = (): void => undefined;
  // SIGPIPE and SIGUSR1 need no listener here. Node.js ignores SIGPIPE by default, and `cli/process-main.ts` ignores
  // SIGUSR1.
  process.on('SIGHUP', hangup).on('SIGINT', interrupt).on('SIGTERM', terminate).on('SIGUSR2', ignore);
  return () => {
    process.off('SIGHUP', hangup).off('SIGINT', interrupt).off('SIGTERM', terminate).off('SIGUSR2', ignore);
  };
}
