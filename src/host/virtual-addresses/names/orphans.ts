/**
 * Finds the names of the inherited addresses that the address book lacks, because its file was damaged or lost. An
 * address is a hash, so the catalog's services reveal most of them.
 */
import type { VirtualName } from '../../../dns/index.ts';
import type { Clock } from '../../../base/interfaces/index.ts';
import { baseNameOf } from '../../../base/model/index.ts';
import { nameElements } from '../table/elements.ts';
import type { InheritedRoutes } from '../table/inheritance.ts';
import type { KernelTable } from '../table/kernel-table.ts';
import { noRoutes } from '../table/routes.ts';
import { ownerOf } from './watched-name.ts';

/**
 * How long an address without a name waits for its service, in ms. Each service that appears meanwhile could have the
 * same hash by chance, so the time is limited.
 */
const adoptionMs = 600_000;

export interface Adopter {
  /** Returns the address that a name would get, or undefined if it already has one. */
  freeAddressFor(name: VirtualName): string | undefined;
  /** @returns whether the name has got that address. */
  adopt(name: VirtualName, inherited: InheritedRoutes): boolean;
}

export class Orphans {
  readonly #clock: Clock;
  readonly #kernel: KernelTable;
  readonly #routes = new Map<string, InheritedRoutes>();
  #endsMs: number | undefined;

  constructor(clock: Clock, kernel: KernelTable) {
    this.#clock = clock;
    this.#kernel = kernel;
  }

  /** Keeps the address working until the catalog has responded. */
  add(address: string, routes: InheritedRoutes): void {
    this.#routes.set(address, routes);
    this.#kernel.set(ownerOf(address), (numberOf) => nameElements(address, { ...noRoutes, ...routes }, numberOf));
  }

  delete(address: string): void {
    this.#routes.delete(address);
  }

  /**
   * Gives orphans to the names of services that have appeared. The others lose their targets, but are remembered for a
   * while, because the catalog of a new cluster fills gradually.
   */
  match(datacenter: string, services: readonly string[], adopter: Adopter): void {
    if (this.#routes.size === 0) return;
    this.#endsMs ??= this.#clock.monotonicMs() + adoptionMs;
    if (this.#clock.monotonicMs() > this.#endsMs) return this.#routes.clear();
    const claims = new Map<string, VirtualName[]>();
    for (const name of untaggedNamesOf(datacenter, services)) {
      const address = adopter.freeAddressFor(name);
      if (address !== undefined) claims.set(address, [...(claims.get(address) ?? []), name]);
    }
    for (const [address, inherited] of this.#routes) {
      const [name, ...rivals] = claims.get(address) ?? [];
      if (name !== undefined && rivals.length === 0 && adopter.adopt(name, inherited)) continue;
      this.#kernel.set(ownerOf(address), () => []);
      this.#routes.set(address, noRoutes);
    }
  }
}

/** Returns the services of the names that may cover these services. */
export const coveringServicesOf = (services: Iterable<string>): ReadonlySet<string> =>
  new Set([...services].flatMap((service) => [service, baseNameOf(service) ?? service]));

/** Returns the full names that cover the services, and their short names for each project that they may belong to. */
function untaggedNamesOf(datacenter: string, services: readonly string[]): readonly VirtualName[] {
  return [...coveringServicesOf(services)].flatMap((service) => {
    const name = { datacenter, service, tag: '' };
    return [name, ...[...service.matchAll(/-/g)].map(({ index }) => ({ ...name, project: service.slice(0, index) }))];
  });
}
