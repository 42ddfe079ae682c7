/**
 * Assigns addresses to names and stores them in the data directory. Programs may keep an address for as long as they
 * run, so an address is reused only at the limit, and only if no program is likely to have it.
 */
import { createHash } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import type { VirtualName } from '../../dns/index.ts';
import type { Clock, FileStore, Logger } from '../../interfaces/index.ts';
import { type Cidr, cidrContains, fieldsOf, formatIp, parseIp, StateFile } from '../../lib/index.ts';
import { addressText } from '../ipv4.ts';

const dayMs = 86_400_000;
/** A name may lose its address after this long without an instance, a lookup or a connection, in ms. */
const unusedMsMin = 30 * dayMs;

export interface Entry {
  readonly name: VirtualName;
  readonly address: string;
  /** Unix time in ms. It is updated once a day, which limits the writes to the file. */
  usedAtMs: number;
  /** Whether a program has ever connected to the address. */
  wasCalled: boolean;
  /**
   * The IDs of this node's instances that the catalog has accepted. They stay usable while no token can be checked.
   * Version 0.2.0 did not store them.
   */
  acceptedIds: readonly string[] | undefined;
}

export interface AddressBookOptions {
  readonly range: Cidr;
  readonly namesMax: number;
  readonly files: FileStore | undefined;
  readonly clock: Clock;
  readonly logger: Logger;
}

export const keyOf = ({ datacenter, service, tag, project }: VirtualName): string =>
  JSON.stringify([datacenter, service, tag, ...(project === undefined ? [] : [project])]);

export class AddressBook {
  readonly #options: AddressBookOptions;
  /** The entries by address. */
  readonly #entries = new Map<string, Entry>();
  readonly #file: StateFile<readonly Entry[]>;
  /** Avoids encoding all entries when nothing has changed. */
  #isSaved = true;
  #saving: Promise<void> = Promise.resolve();

  constructor(options: AddressBookOptions) {
    this.#options = options;
    this.#file = new StateFile({
      files: options.files,
      logger: options.logger,
      path: 'virtual-addresses.json',
      consequence: 'names get an address at their next lookup',
      decode: (document) => (Array.isArray(document) ? document.flatMap((stored) => entryOf(stored) ?? []) : undefined),
    });
  }

  get entries(): readonly Entry[] {
    return [...this.#entries.values()];
  }

  /** Reads the stored names. Those outside the range are dropped, because the operator has changed the range. */
  async load(): Promise<void> {
    for (const entry of (await this.#file.read()).value ?? []) {
      const isInRange = cidrContains(this.#options.range, parseIp(entry.address)!);
      if (isInRange && !this.#entries.has(entry.address)) this.#entries.set(entry.address, entry);
    }
  }

  /**
   * Returns the first free address from the name's hash on, so that the name has the same address on most hosts.
   * @param realNetworks the parts of the range that must not be used.
   */
  freeAddressFor(name: VirtualName, realNetworks: readonly Cidr[]): string | undefined {
    const { range } = this.#options;
    if (realNetworks.some((network) => network.prefixLength <= range.prefixLength)) return undefined;
    const size = 1n << BigInt(32 - range.prefixLength);
    const start = createHash('sha256').update(keyOf(name)).digest().readBigUInt64BE();
    for (let step = 0n; step < size; step++) {
      const value = range.network.value + ((start + step) % size);
      // Some programs mistake an address that ends in 0 or 255 for that of a network.
      if (value % 256n === 0n || value % 256n === 255n || this.#entries.has(addressText(value))) continue;
      if (!realNetworks.some((network) => cidrContains(network, { family: 4, value }))) return addressText(value);
    }
    return undefined;
  }

  /** @returns undefined if there is no room. */
  assign(name: VirtualName, realNetworks: readonly Cidr[]): Entry | undefined {
    const { namesMax, clock } = this.#options;
    const address = this.#entries.size < namesMax ? this.freeAddressFor(name, realNetworks) : undefined;
    if (address === undefined) return undefined;
    const entry = { name, address, usedAtMs: clock.wallMs(), wasCalled: false, acceptedIds: [] };
    this.#entries.set(address, entry);
    this.#isSaved = false;
    return entry;
  }

  /**
   * Removes one of the names that have no instance: one that was never called, or else one that has been unused for
   * long enough.
   */
  release(withoutInstance: readonly Entry[]): Entry | undefined {
    const byAge = withoutInstance.toSorted((a, b) => a.usedAtMs - b.usedAtMs);
    const isExpired = ({ usedAtMs }: Entry): boolean => this.#options.clock.wallMs() - usedAtMs >= unusedMsMin + dayMs;
    const released = byAge.find(({ wasCalled }) => !wasCalled) ?? byAge.find(isExpired);
    if (released === undefined) return undefined;
    this.#entries.delete(released.address);
    this.#isSaved = false;
    return released;
  }

  markUsed(entry: Entry): void {
    const nowMs = this.#options.clock.wallMs();
    if (Math.abs(nowMs - entry.usedAtMs) >= dayMs) this.change(entry, { usedAtMs: nowMs });
  }

  change(entry: Entry, fields: Partial<Pick<Entry, 'usedAtMs' | 'wasCalled' | 'acceptedIds'>>): void {
    if (isDeepStrictEqual(entry, { ...entry, ...fields })) return;
    Object.assign(entry, fields);
    this.#isSaved = false;
  }

  /** Writes the changes, if there are any. After a failure, which the file store reports, the next call tries again. */
  save(): Promise<void> {
    if (this.#isSaved) return this.#saving;
    this.#isSaved = true;
    const document = (): unknown => this.entries.map(({ name, ...fields }) => ({ ...storedName(name), ...fields }));
    return (this.#saving = this.#file.write(document).catch(() => {
      this.#isSaved = false;
    }));
  }
}

function entryOf(stored: unknown): Entry | undefined {
  const { datacenter, service, tag, short, address, usedAtMs, wasCalled, acceptedIds } = fieldsOf(stored) ?? {};
  const ip = parseIp(String(address));
  if (ip === undefined) return undefined;
  const name = { datacenter: String(datacenter), service: String(service) };
  return {
    name: typeof short === 'string' ? { ...name, tag: '', project: short } : { ...name, tag: String(tag) },
    address: formatIp(ip),
    usedAtMs: Number(usedAtMs),
    wasCalled: wasCalled !== false,
    acceptedIds: Array.isArray(acceptedIds) ? acceptedIds.map(String) : undefined,
  };
}

/** Version 0.2.0 knows no projects. The tag makes it refuse a short name's address instead of reaching another project. */
function storedName({ project, ...name }: VirtualName): object {
  return project === undefined ? name : { ...name, tag: `short name of ${project}`, short: project };
}
