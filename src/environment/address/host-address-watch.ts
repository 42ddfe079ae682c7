/**
 * The address of what this host publishes, kept current: a DHCP lease ends, a floating address moves, an engine that was
 * away at the start comes back. An answer without an address keeps the old one: no service is better off without.
 */
import type { Clock, Logger, Timer } from '../../interfaces/index.ts';
import type { HostAddressDecision } from './host-address.ts';

/** Period of the look, ms: it reads interfaces and, where it matters, asks the engine and a metadata service. */
const lookIntervalMs = 30_000;
/**
 * The same while there is no address and containers wait for one, ms. As long as no engine answers it grows to the
 * usual period: there are no containers that could wait, and looking is most of what an agent without one does.
 */
const missingIntervalMs = 3_000;

export class HostAddressWatch {
  readonly #decide: (() => Promise<HostAddressDecision>) | undefined;
  readonly #clock: Clock;
  readonly #logger: Logger;
  #onChange: () => void = () => undefined;
  #current: HostAddressDecision;
  #timer: Timer | undefined;
  /** Until the next look while there is no address. */
  #missingPauseMs = missingIntervalMs;
  #stopped = false;
  #hasToWarn = false;

  constructor(dependencies: {
    /** What was found at the start. */
    readonly first: HostAddressDecision;
    /** Looks again, with time for a loaded engine; not given when settings decide. */
    readonly decide?: () => Promise<HostAddressDecision>;
    readonly clock: Clock;
    readonly logger: Logger;
  }) {
    this.#current = dependencies.first;
    this.#decide = dependencies.decide;
    this.#clock = dependencies.clock;
    this.#logger = dependencies.logger;
  }

  get current(): HostAddressDecision {
    return this.#current;
  }

  /**
   * Looks from time to time until {@link stop}. When the start had no time to find an address, one look is taken first:
   * who registers containers before it resolves leaves out what is published.
   * @param onChange what the host publishes is reached elsewhere now
   * @param options.isNeeded published ports are registered with it, so its absence is worth a warning
   */
  async start(onChange: () => void, options: { readonly isNeeded: boolean }): Promise<void> {
    if (this.#decide === undefined) return;
    this.#onChange = onChange;
    this.#hasToWarn = options.isNeeded;
    if (this.#current.missing !== undefined) await this.#look();
    this.#schedule();
  }

  /** The engine answers: what it knows may be the address that was missing. */
  engineAnswers(): void {
    this.#missingPauseMs = missingIntervalMs;
    // Without a timer a look is under way, and the next one is near.
    if (this.#current.missing === undefined || this.#timer === undefined) return;
    this.#timer.cancel();
    this.#lookAndSchedule();
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
  }

  #schedule(): void {
    if (this.#stopped) return;
    const { missing } = this.#current;
    const waitMs = missing === undefined ? lookIntervalMs : this.#missingPauseMs;
    this.#missingPauseMs = missing?.waits ? Math.min(2 * this.#missingPauseMs, lookIntervalMs) : missingIntervalMs;
    this.#timer = this.#clock.after(waitMs, () => this.#lookAndSchedule());
  }

  #lookAndSchedule(): void {
    this.#timer = undefined;
    void this.#look().then(() => this.#schedule());
  }

  async #look(): Promise<void> {
    try {
      const next = await this.#decide?.();
      const { current } = this;
      if (this.#stopped || next === undefined) return;
      if (next.missing !== undefined) {
        if (current.missing !== undefined) this.#stillMissing(next, next.missing);
        return;
      }
      if (!isNews(current, next)) return;
      this.#current = next;
      const fields = { to: textOf(next), source: next.source };
      if (current.missing !== undefined) this.#logger.info('what this host publishes is reached at', fields);
      else {
        const text = 'the address of this host has changed; its services follow';
        this.#logger.warn(text, { from: textOf(current), ...fields });
      }
      this.#onChange();
    } catch (error) {
      this.#logger.warn('looking at the address of this host failed; it stays as it is', { error });
    }
  }

  #stillMissing(next: HostAddressDecision, { reason, hint, waits }: NonNullable<HostAddressDecision['missing']>): void {
    this.#current = next;
    // That the engine is away is said by who wants to hear of containers.
    if (!this.#hasToWarn || waits) return;
    this.#hasToWarn = false;
    this.#logger.warn(`published ports are not registered: ${reason}`, { fix: hint });
  }
}

const textOf = ({ ipv4, ipv6 }: HostAddressDecision): string => [ipv4, ipv6].filter(Boolean).join(' and ');

function isNews(current: HostAddressDecision, next: HostAddressDecision): boolean {
  if (textOf(next) === textOf(current)) return false;
  // A metadata service that is silent for once does not take back what it said.
  const isSilent = next.rungs.some(({ source, verdict }) => source === current.source && verdict === 'absent');
  return !(isSilent && current.reach === 'everyone' && next.reach === 'this-host');
}
