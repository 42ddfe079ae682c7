/**
 * Closes the cluster ports that the table of version 0.10.0 has open to all, without refusing a call. That version may
 * not have listed the members, and other datacenters call these ports until they have seen the new registrations.
 */
import { type Clock, type ContainerPort, sleep } from '../../../base/interfaces/index.ts';
import type { KernelTable } from '../table/kernel-table.ts';
import type { Nft } from '../table/nft.ts';

/** How long the ports stay open after the servers have listed the members, in ms. The registrations follow within seconds. */
const closeDelayMs = 15_000;

interface OpenPortsOptions {
  readonly nft: Nft;
  readonly clock: Clock;
}

export class OpenPorts {
  readonly #options: OpenPortsOptions;
  readonly #kernel: KernelTable;
  /** The addresses and ports, as keys of the set. */
  #keys: readonly string[] = [];
  #isClosing = false;

  constructor(options: OpenPortsOptions, kernel: KernelTable) {
    this.#options = options;
    this.#kernel = kernel;
  }

  async inherit(): Promise<void> {
    const elements = await this.#options.nft.list('open_ports').catch(() => []);
    this.#keys = elements.map(({ key }) => key.join(' . '));
  }

  /** Keeps only the ports that still belong to a published port, because their numbers may be assigned again. */
  retain(ports: readonly ContainerPort[]): void {
    if (this.#keys.length === 0) return;
    const published = new Set(ports.map(({ publishedOn, clusterPort }) => `${publishedOn} . ${clusterPort}`));
    this.#write(this.#keys.filter((key) => published.has(key)));
  }

  closeSoon(signal: AbortSignal): void {
    if (this.#keys.length === 0 || this.#isClosing) return;
    this.#isClosing = true;
    sleep(this.#options.clock, closeDelayMs, signal).then(
      () => this.#write([]),
      () => undefined,
    );
  }

  #write(keys: readonly string[]): void {
    this.#keys = keys;
    this.#kernel.set('the ports that were open before the upgrade', () =>
      keys.map((key) => ({ set: 'open_ports', key })),
    );
  }
}
