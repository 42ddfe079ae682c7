/**
 * Tells a host that has lost power from one whose agent alone has failed. The kernel resets open connections to a dead
 * host, which would otherwise stay silent for about 15 minutes.
 */
import { type Clock, type SocketAddress, type Logger, sleep } from '../../interfaces/index.ts';
import type { KernelTable } from '../table/kernel-table.ts';
import { probe, type ProbeNetwork, probeTimeoutMs, silentRoundsMin } from './probe.ts';

/** The number of instances of one host that a round probes. */
const probesMax = 8;
/** The lifetime of an element in the kernel, in seconds. It outlasts a few rounds, but not the agent. */
const elementSeconds = 15;
/** How long a silent host is probed after the catalog has dropped it, in ms. TCP gives a connection up by then. */
const forgetAfterMs = 20 * 60_000;

export interface DeadHostsOptions {
  readonly streams: ProbeNetwork;
  /** The gossip port, which the firewalls between the members let through. */
  readonly gossipPort: number;
  readonly clock: Clock;
  readonly logger: Logger;
}

interface Suspect<Name> {
  /** The ports of the host's instances, by the name that has reported them. */
  readonly reports: Map<Name, readonly number[]>;
  ports: readonly number[];
  reportedAtMs: number;
  silentRounds: number;
}

export class DeadHosts<Name> {
  readonly #options: DeadHostsOptions;
  readonly #kernel: KernelTable | undefined;
  readonly #signal: AbortSignal;
  readonly #onChange: (name: Name) => void;
  readonly #suspects = new Map<string, Suspect<Name>>();
  #isProbing = false;

  /**
   * @param kernel is undefined if no connection may be reset.
   * @param onChange is called for each name with an instance on a host that has died or has come back.
   */
  constructor(
    options: DeadHostsOptions,
    kernel: KernelTable | undefined,
    signal: AbortSignal,
    onChange: (name: Name) => void,
  ) {
    this.#options = options;
    this.#kernel = kernel;
    this.#signal = signal;
    this.#onChange = onChange;
  }

  /** The names that have an instance on a failed node. */
  get names(): readonly Name[] {
    return [...this.#suspects.values()].flatMap(({ reports }) => [...reports.keys()]);
  }

  isDead(address: string): boolean {
    return (this.#suspects.get(address)?.silentRounds ?? 0) >= silentRoundsMin;
  }

  /** Replaces the targets of a name that are on failed nodes. A healthy instance revives its address at once. */
  report(name: Name, failed: readonly SocketAddress[], alive: readonly string[]): void {
    for (const { reports } of this.#suspects.values()) reports.delete(name);
    for (const { address, port } of failed) {
      const suspect = this.#suspects.get(address) ?? {
        reports: new Map(),
        ports: [],
        reportedAtMs: 0,
        silentRounds: 0,
      };
      suspect.reports.set(name, [...(suspect.reports.get(name) ?? []), port]);
      this.#suspects.set(address, suspect);
    }
    const hasRevived = alive.some((address) => this.isDead(address));
    for (const suspect of alive.flatMap((address) => this.#suspects.get(address) ?? [])) suspect.silentRounds = 0;
    if (hasRevived) this.#write();
    if (this.#suspects.size > 0 && !this.#isProbing) void this.#probeUntilDone();
  }

  async #probeUntilDone(): Promise<void> {
    const { clock } = this.#options;
    this.#isProbing = true;
    while (this.#suspects.size > 0 && !this.#signal.aborted) {
      const round = sleep(clock, probeTimeoutMs, this.#signal).catch(() => undefined);
      await Promise.all([...this.#suspects].map(([address, suspect]) => this.#probe(address, suspect)));
      if ([...this.#suspects.keys()].some((address) => this.isDead(address))) this.#write();
      await round;
    }
    this.#isProbing = false;
  }

  /** A live host refuses its closed gossip port. The instances are probed only otherwise, because databases log probes. */
  async #probe(address: string, suspect: Suspect<Name>): Promise<void> {
    const { clock, streams, gossipPort, logger } = this.#options;
    if (suspect.reports.size > 0) {
      suspect.ports = [...new Set([...suspect.reports.values()].flat())].slice(0, probesMax);
      suspect.reportedAtMs = clock.monotonicMs();
    }
    const ports = suspect.silentRounds === 0 ? [gossipPort] : [gossipPort, ...suspect.ports];
    const responds = await probe(streams, address, ports, this.#signal);
    if (this.#signal.aborted) return;
    const wasDead = this.isDead(address);
    suspect.silentRounds = responds ? 0 : suspect.silentRounds + 1;
    const isForgotten = responds || clock.monotonicMs() - suspect.reportedAtMs > forgetAfterMs;
    if (suspect.reports.size === 0 && isForgotten) this.#suspects.delete(address);
    if (wasDead === this.isDead(address)) return;
    if (wasDead) this.#write();
    else if (this.#kernel !== undefined)
      logger.warn('a failed host does not respond; resetting the connections to it', { address });
    for (const name of [...suspect.reports.keys()]) this.#onChange(name);
  }

  #write(): void {
    const dead = [...this.#suspects.keys()].filter((address) => this.isDead(address));
    this.#kernel?.setExpiring('dead', dead, elementSeconds);
  }
}
