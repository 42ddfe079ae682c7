/** The caller's side of private ports: keeps the grants equal to this host's networks, containers and names. */
import { BoundedMap, messageOf, waitAtMost } from '../../../base/lib/index.ts';
import type { ProblemReporter } from '../../../base/interfaces/index.ts';
import { reportLimit } from '../limits.ts';
import type { KernelTable } from '../table/kernel-table.ts';
import type { PrivateAccess } from '../table/routes.ts';
import { type Caller, Callers, type CallersOptions } from './callers.ts';
import { Grants } from './grants.ts';
import type { TagOptions } from './tags.ts';

/** How long a lookup waits until its container is identified, in ms. After that, the container's kernel repeats the SYN. */
const identificationWaitMs = 1000;
/** The number of clients whose identification is remembered. It equals the number of addresses in the model of the host. */
const clientsMax = 4096;

export interface PrivateCallsOptions extends CallersOptions, TagOptions {
  readonly problems: ProblemReporter;
}

export class PrivateCalls {
  readonly #options: PrivateCallsOptions;
  readonly #kernel: KernelTable;
  readonly #updateHost: () => Promise<void>;
  readonly #callers: Callers;
  readonly #grants: Grants;
  /** The generation of the host's interfaces for which each client was last identified, and the wait until then. */
  readonly #clients = new BoundedMap<{ generation: number; pending: Promise<void> | undefined }>({
    entriesMax: clientsMax,
  });

  /** @param updateHost calls {@link identifyCallers}, and writes the bridge table. It must not reject. */
  constructor(options: PrivateCallsOptions, kernel: KernelTable, updateHost: () => Promise<void>) {
    this.#options = options;
    this.#kernel = kernel;
    this.#updateHost = updateHost;
    this.#callers = new Callers(options, () => void updateHost());
    this.#grants = new Grants(options, kernel);
  }

  /** The containers that have several networks. It is the same object until its content changes. */
  get callers(): readonly Caller[] {
    return this.#callers.all;
  }

  /** Whether this host has resolved a name with a private instance. */
  get isUsed(): boolean {
    return this.#grants.isUsed;
  }

  restore(callers: readonly Caller[]): void {
    this.#callers.restore(callers);
  }

  /** @param access is undefined if the name has no private instance. */
  setName(address: string, access: PrivateAccess | undefined): void {
    const wasUsed = this.isUsed;
    this.#grants.setName(address, access);
    if (this.isUsed && !wasUsed) void this.#updateHost();
  }

  /** Passes the current bridges, callers and keys to the table. */
  writeGrants(): void {
    this.#grants.setCallers(this.#options.host.networks.bridges, this.#callers.all);
  }

  /** Must not be called again before it has finished. */
  async identifyCallers(): Promise<void> {
    const failure = await this.#callers.update(this.isUsed).then(
      () => false as const,
      (error: unknown) => ({
        cause: `The agent cannot find the bridge ports of its containers (${messageOf(error)}). A container with several networks may be denied by a private port.`,
        remedy: 'Install the package iproute2.',
      }),
    );
    reportLimit(this.#options.problems, 'private-callers', failure);
    this.writeGrants();
  }

  /** Returns a promise if the tables may lack the grants of a client's container. It never rejects. */
  prepareFor(client: string): Promise<void> | undefined {
    const { host, clock } = this.#options;
    if (!this.isUsed || host.interfaces.has(client)) return undefined;
    const { generation } = host.refresh().interfaces;
    const known = this.#clients.get(client);
    const isSearchDue = this.#callers.searchAgain(client);
    if (known?.generation === generation && !isSearchDue) return known.pending ?? this.#grantsApplied();
    const identify = async (): Promise<void> => {
      const [container] = await Promise.all([host.containers.find(client), host.networks.refresh()]);
      if (container !== undefined && container.networks.size > 1) await this.#updateHost();
      await this.#grantsApplied();
    };
    const state = { generation, pending: undefined as Promise<void> | undefined };
    const identified = identify().catch(() => undefined);
    state.pending = waitAtMost(clock, identificationWaitMs, identified).then(() => (state.pending = undefined));
    this.#clients.set(client, state);
    return state.pending;
  }

  #grantsApplied(): Promise<void> | undefined {
    const { revision } = this.#grants;
    return revision <= this.#kernel.appliedRevision ? undefined : this.#kernel.applied(revision).catch(() => undefined);
  }
}
