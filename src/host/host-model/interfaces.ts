/**
 * Reads the host's interfaces and routes from the kernel, and parses them only when they have changed. Each new container
 * and network has a new interface, and Linux does not reuse interface indexes. The short list of indexes therefore tells
 * when the routes must be read early, and when an address may have a new owner.
 */
import { isDeepStrictEqual } from 'node:util';
import { addressesOnRoutes, parseRoutes, type Route } from '../environment/index.ts';
import type { Clock } from '../../base/interfaces/index.ts';
import type { InterfaceAddress } from '../../base/model/index.ts';

/** What was read this recently counts as current, in ms. A container takes longer to start. */
export const currentMs = 100;
/** The age at which everything is read again, in ms. Both are just below the intervals of the periodic checks. */
const readAgeMs = { usual: 1900, large: 9900 } as const;
/** A host is large if it has this many routes and interfaces. Reading them then takes milliseconds. */
const largeHostEntries = 200;

export interface HostInterfacesOptions {
  readonly clock: Clock;
  /** Returns the content of a file in `/proc/net`, or "" if there is no such file. */
  readonly readNetFile: (name: 'route' | 'fib_trie' | 'igmp') => string;
  readonly interfaces: () => readonly InterfaceAddress[];
}

interface Link {
  readonly index: string;
  readonly generation: number;
}

export class HostInterfaces {
  /** It increases whenever an interface appears, and at each read if the indexes are unknown. */
  generation = 0;
  routes: readonly Route[] = [];
  /** The addresses of the interfaces that have a carrier. */
  connected: readonly InterfaceAddress[] = [];
  /** The IPv4 addresses on direct routes. They include those of a bridge without containers, which has no carrier. */
  routed: readonly InterfaceAddress[] = [];
  readonly #options: HostInterfacesOptions;
  readonly #onChange: () => void;
  /** Whether the host still has each address that it has ever had. */
  readonly #addresses = new Map<string, boolean>();
  #indexes = { text: '', all: new Map<string, Link>(), readAtMs: -Infinity };
  #routesText = '';
  #readAtMs = -Infinity;

  constructor(options: HostInterfacesOptions, onChange: () => void) {
    this.#options = options;
    this.#onChange = onChange;
  }

  has(address: string): boolean {
    return this.#addresses.get(address) === true;
  }

  /** Returns whether the host has the address or has had it. A tunnel that is restarted returns with its address. */
  hasHad(address: string): boolean {
    if (!this.#addresses.has(address)) this.refresh('addresses');
    return this.#addresses.has(address);
  }

  /**
   * Returns the generation in which an interface has appeared, or undefined if it is missing. Podman uses its names again,
   * so an observation of an earlier generation may belong to another interface.
   */
  generationOf(name: string): number | undefined {
    const { all } = this.#indexes;
    return all.size === 0 ? 0 : all.get(name)?.generation;
  }

  /** @param need is `indexes` if the generation must be exact, and `addresses` if the caller misses an address. */
  refresh(need?: 'indexes' | 'addresses'): void {
    const { clock, readNetFile, interfaces } = this.#options;
    const nowMs = clock.monotonicMs();
    const size = this.routes.length + this.#indexes.all.size < largeHostEntries ? 'usual' : 'large';
    const isDue = nowMs - this.#readAtMs >= (need === 'addresses' ? currentMs : readAgeMs[size]);
    const hasNewIndex = (need === 'indexes' || nowMs - this.#indexes.readAtMs >= currentMs) && this.#readIndexes();
    const text = isDue || hasNewIndex ? readNetFile('route') : this.#routesText;
    const hasSameRoutes = text === this.#routesText;
    const isRecreated = hasNewIndex && this.routed.some(({ name }) => this.generationOf(name) === this.generation);
    if (!isDue && hasSameRoutes && !isRecreated) return;
    this.#readAtMs = nowMs;
    // The interface of each container has a link-local address.
    const connected = interfaces().filter(({ address }) => !address.startsWith('fe80:'));
    if (hasSameRoutes && !isRecreated && isDeepStrictEqual(connected, this.connected)) return;
    if (!hasSameRoutes) this.routes = parseRoutes((this.#routesText = text));
    this.connected = connected;
    this.routed = addressesOnRoutes(this.routes, readNetFile('fib_trie'));
    for (const address of this.#addresses.keys()) this.#addresses.set(address, false);
    for (const { address } of [...connected, ...this.routed]) this.#addresses.set(address, true);
    this.#onChange();
  }

  /** Unlike `/sys`, this file follows the network namespace. It lists the interfaces that are up. */
  #readIndexes(): boolean {
    const [known, text] = [this.#indexes, this.#options.readNetFile('igmp')];
    const next = this.generation + 1;
    const linkOf = ([, index = '', name = '']: RegExpExecArray): [string, Link] => {
      const link = known.all.get(name);
      return [name, link?.index === index ? link : { index, generation: next }];
    };
    const all = text === known.text ? known.all : new Map([...text.matchAll(/^(\d+)\s+([^\s:]+)/gm)].map(linkOf));
    const hasNewIndex = all.size === 0 || (all !== known.all && [...all.values()].some((it) => it.generation === next));
    if (hasNewIndex) this.generation = next;
    this.#indexes = { text, all, readAtMs: this.#options.clock.monotonicMs() };
    return hasNewIndex;
  }
}
