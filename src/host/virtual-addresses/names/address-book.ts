/**
 * Assigns addresses to names and stores them in the data directory. Programs may keep an address for as long as they
 * run, so a name that is released at the limit keeps its address reserved, and gets it again if its service returns.
 */
import { createHash } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import type { VirtualName } from '../../../dns/index.ts';
import type { Clock, FileStore, Logger } from '../../../base/interfaces/index.ts';
import { type Cidr, cidrContains, fieldsOf, formatIp, parseIp, StateFile } from '../../../base/lib/index.ts';
import { addressText } from '../ipv4.ts';

const dayMs = 86_400_000;
/** An address counts as dialed for this long after a refused connection, in ms. It covers a weekly job. */
const dialedMs = 8 * dayMs;
/** In a full range, another name may take an address after this long without use, in ms. It outlasts a redeployment. */
const reuseAfterMs = 600_000;
/** The number of released names that keep their address, unless more are dialed. Each adds 200 bytes to the file. */
const releasedMax = 4096;

export interface Entry {
  readonly name: VirtualName;
  readonly address: string;
  /**
   * An idle name has no instance and is not in use. A released name is not in the kernel's table either, and does not count
   * toward the limit.
   */
  state: 'active' | 'idle' | 'released';
  /** The last time with an instance, a lookup or a connection, as Unix time in ms. The file may be a day behind. */
  usedAtMs: number;
  /** The time of the last connection since the name has lost its instances, in the same form. */
  dialedAtMs: number | undefined;
  /** Whether a program has ever connected to the address. */
  wasCalled: boolean;
  /**
   * The IDs of this node's instances that the catalog has accepted. They stay usable while no token can be checked.
   * Version 0.2.0 did not store them.
   */
  acceptedIds: readonly string[] | undefined;
  /** The networks of the name's private instances. Their containers keep their access until the catalog responds. */
  privateTo?: readonly string[] | undefined;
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
  /** All entries by address, and the released ones by name. */
  readonly #entries = new Map<string, Entry>();
  readonly #released = new Map<string, Entry>();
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

  /** The entries that are not released. */
  get entries(): readonly Entry[] {
    return [...this.#entries.values()].filter(({ state }) => state !== 'released');
  }

  get released(): readonly Entry[] {
    return [...this.#released.values()];
  }

  /** The number of names that must be released before another one gets an address. */
  get excess(): number {
    return Math.max(0, this.#entries.size - this.#released.size - this.#options.namesMax + 1);
  }

  entryAt(address: string): Entry | undefined {
    return this.#entries.get(address);
  }

  /** Reads the stored names. Those outside the range are dropped, because the operator has changed the range. */
  async load(): Promise<void> {
    for (const entry of (await this.#file.read()).value ?? []) {
      if (!cidrContains(this.#options.range, parseIp(entry.address)!) || this.#entries.has(entry.address)) continue;
      this.#entries.set(entry.address, entry);
      if (entry.state === 'released') this.#released.set(keyOf(entry.name), entry);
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
    if (this.excess > 0) return undefined;
    const former = this.#released.get(keyOf(name));
    const address = former?.address ?? this.freeAddressFor(name, realNetworks) ?? this.#reclaimAddress(realNetworks);
    if (address === undefined) return undefined;
    const entry: Entry = {
      name,
      address,
      state: 'active',
      usedAtMs: this.#options.clock.wallMs(),
      dialedAtMs: former?.dialedAtMs,
      wasCalled: former?.wasCalled ?? false,
      acceptedIds: [],
    };
    this.#released.delete(keyOf(name));
    this.#entries.set(address, entry);
    this.#isSaved = false;
    for (const surplus of this.#expendable(this.#released.size - releasedMax)) this.#forget(surplus);
    return entry;
  }

  /** Orders names for their release: the longest unused first, and those that programs still dial last. */
  readonly compareUse = (a: Entry, b: Entry): number =>
    Number(this.#isDialed(a)) - Number(this.#isDialed(b)) || a.usedAtMs - b.usedAtMs;

  /** Returns whether the address of a name without instances may go to another name if no other is free. */
  isReusable(entry: Entry): boolean {
    return !this.#isDialed(entry) && this.unusedMs(entry) >= reuseAfterMs;
  }

  unusedMs({ usedAtMs }: Entry): number {
    return Math.abs(this.#options.clock.wallMs() - usedAtMs);
  }

  release(entry: Entry): void {
    this.change(entry, { state: 'released' });
    this.#released.set(keyOf(entry.name), entry);
  }

  markUsed(entry: Entry): void {
    this.#setTime(entry, 'usedAtMs');
  }

  /** Records a connection to a name without instances. */
  markDialed(entry: Entry): void {
    this.markUsed(entry);
    this.#setTime(entry, 'dialedAtMs');
    this.change(entry, { wasCalled: true });
  }

  change(entry: Entry, fields: Partial<Omit<Entry, 'name' | 'address'>>): void {
    if (Object.entries(fields).every(([key, value]) => isDeepStrictEqual(entry[key as keyof Entry], value))) return;
    Object.assign(entry, fields);
    this.#isSaved = false;
  }

  /** Writes the changes, if there are any. After a failure, which the file store reports, the next call tries again. */
  save(): Promise<void> {
    if (this.#isSaved) return this.#saving;
    this.#isSaved = true;
    const document = (): unknown =>
      [...this.#entries.values()].map(({ name, ...fields }) => Object.assign(storedName(name), fields));
    return (this.#saving = this.#file.write(document).catch(() => {
      this.#isSaved = false;
    }));
  }

  /** Only a new day causes a write of the file. */
  #setTime(entry: Entry, field: 'usedAtMs' | 'dialedAtMs'): void {
    const nowMs = this.#options.clock.wallMs();
    if (Math.floor(nowMs / dayMs) !== Math.floor((entry[field] ?? -dayMs) / dayMs)) this.#isSaved = false;
    entry[field] = nowMs;
  }

  #isDialed({ dialedAtMs }: Entry): boolean {
    return dialedAtMs !== undefined && this.#options.clock.wallMs() - dialedAtMs < dialedMs;
  }

  /** Returns up to `count` released entries that may be forgotten, first those whose address no program is likely to have. */
  #expendable(count: number): readonly Entry[] {
    if (count <= 0) return [];
    return this.released
      .filter((entry) => !this.#isDialed(entry))
      .sort((a, b) => Number(a.wasCalled) - Number(b.wasCalled) || a.usedAtMs - b.usedAtMs)
      .slice(0, count);
  }

  /** Takes the address of a released name. */
  #reclaimAddress(realNetworks: readonly Cidr[]): string | undefined {
    const isVirtual = ({ address }: Entry): boolean =>
      !realNetworks.some((network) => cidrContains(network, parseIp(address)!));
    const entry = this.#expendable(Infinity).find((each) => this.isReusable(each) && isVirtual(each));
    if (entry !== undefined) this.#forget(entry);
    return entry?.address;
  }

  #forget({ name, address }: Entry): void {
    this.#released.delete(keyOf(name));
    this.#entries.delete(address);
  }
}

function entryOf(stored: unknown): Entry | undefined {
  const { datacenter, service, tag, short, address, ...fields } = fieldsOf(stored) ?? {};
  const { state, usedAtMs, dialedAtMs, wasCalled, acceptedIds, privateTo } = fields;
  const ip = parseIp(String(address));
  if (ip === undefined) return undefined;
  const name = { datacenter: String(datacenter), service: String(service) };
  return {
    name: typeof short === 'string' ? { ...name, tag: '', project: short } : { ...name, tag: String(tag) },
    address: formatIp(ip),
    state: state === 'idle' || state === 'released' ? state : 'active',
    usedAtMs: Number(usedAtMs) || 0,
    dialedAtMs: typeof dialedAtMs === 'number' ? dialedAtMs : undefined,
    wasCalled: wasCalled !== false,
    acceptedIds: Array.isArray(acceptedIds) ? acceptedIds.map(String) : undefined,
    privateTo: Array.isArray(privateTo) ? privateTo.map(String) : undefined,
  };
}

/** Version 0.2.0 knows no projects. The tag makes it refuse a short name's address instead of reaching another project. */
function storedName({ project, ...name }: VirtualName): object {
  return project === undefined ? name : { ...name, tag: `short name of ${project}`, short: project };
}
