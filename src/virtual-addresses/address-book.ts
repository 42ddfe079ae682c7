/**
 * Assigns addresses to names and stores them in the data directory. Programs may keep an address for as long as they
 * run, so an address is reused only at the limit, and only after it has been unused for a long time.
 */
import { createHash } from 'node:crypto';
import type { VirtualName } from '../dns/index.ts';
import type { Clock, FileStore, Logger } from '../interfaces/index.ts';
import { type Cidr, cidrContains, parseIp } from '../lib/index.ts';
import { addressText } from './ruleset.ts';

const fileName = 'virtual-addresses.json';
const dayMs = 86_400_000;
/** A name may lose its address after this long without an instance, a lookup or a connection, in ms. */
const unusedMsMin = 30 * dayMs;

export interface Entry {
  readonly name: VirtualName;
  readonly address: bigint;
  /** Unix time in ms. It is updated once a day, which limits the writes to the file. */
  usedAtMs: number;
}

export interface AddressBookOptions {
  readonly range: Cidr;
  readonly namesMax: number;
  readonly files: FileStore | undefined;
  readonly clock: Clock;
  readonly logger: Logger;
}

export const keyOf = ({ datacenter, service, tag }: VirtualName): string => JSON.stringify([datacenter, service, tag]);

export class AddressBook {
  readonly #options: AddressBookOptions;
  readonly #entries = new Map<string, Entry>();
  readonly #taken = new Set<bigint>();
  #isSaved = true;
  #saving: Promise<void> = Promise.resolve();

  constructor(options: AddressBookOptions) {
    this.#options = options;
  }

  get entries(): readonly Entry[] {
    return [...this.#entries.values()];
  }

  /** Reads the stored names. Those outside the range are dropped, because the operator has changed the range. */
  async load(): Promise<void> {
    const { files, range, logger } = this.#options;
    try {
      const stored = JSON.parse((await files?.read(fileName)) ?? '[]') as readonly Record<string, unknown>[];
      for (const { datacenter, service, tag, address, usedAtMs } of stored) {
        const ip = parseIp(String(address));
        if (ip === undefined || !cidrContains(range, ip) || this.#taken.has(ip.value)) continue;
        const name = { datacenter: String(datacenter), service: String(service), tag: String(tag) };
        this.#add({ name, address: ip.value, usedAtMs: Number(usedAtMs) });
      }
    } catch (error) {
      logger.error('cannot read the saved virtual addresses; names get an address at their next lookup', {
        file: fileName,
        error,
      });
    }
  }

  /**
   * Gives the name an address. It is derived from a hash, so that the name has the same address on most hosts.
   * @param realNetworks the parts of the range that must not be used.
   * @returns undefined if there is no room.
   */
  assign(name: VirtualName, realNetworks: readonly Cidr[]): Entry | undefined {
    const { range, namesMax, clock } = this.#options;
    const covers = (network: Cidr): boolean => network.prefixLength <= range.prefixLength;
    if (this.#entries.size >= namesMax || realNetworks.some(covers)) return undefined;
    const size = 1n << BigInt(32 - range.prefixLength);
    const start = createHash('sha256').update(keyOf(name)).digest().readBigUInt64BE();
    for (let step = 0n; step < size; step++) {
      const value = range.network.value + ((start + step) % size);
      // Some programs mistake an address that ends in 0 or 255 for that of a network.
      if (this.#taken.has(value) || value % 256n === 0n || value % 256n === 255n) continue;
      if (realNetworks.some((network) => cidrContains(network, { family: 4, value }))) continue;
      this.#isSaved = false;
      return this.#add({ name, address: value, usedAtMs: clock.wallMs() });
    }
    return undefined;
  }

  /** Removes the name that has been unused for the longest time, if that time is long enough. */
  releaseUnused(): Entry | undefined {
    const oldest = this.entries.reduce<Entry | undefined>((a, b) => (a && a.usedAtMs <= b.usedAtMs ? a : b), undefined);
    if (oldest === undefined || this.#options.clock.wallMs() - oldest.usedAtMs < unusedMsMin + dayMs) return undefined;
    this.#entries.delete(keyOf(oldest.name));
    this.#taken.delete(oldest.address);
    this.#isSaved = false;
    return oldest;
  }

  markUsed(entry: Entry): void {
    const nowMs = this.#options.clock.wallMs();
    if (Math.abs(nowMs - entry.usedAtMs) < dayMs) return;
    entry.usedAtMs = nowMs;
    this.#isSaved = false;
  }

  /** Writes the changes, if there are any. After a failure, which the file store reports, the next call tries again. */
  save(): Promise<void> {
    return (this.#saving = this.#saving.then(async () => {
      if (this.#isSaved) return;
      this.#isSaved = true;
      const stored = this.entries.map(({ name, address, usedAtMs }) => ({
        ...name,
        address: addressText(address),
        usedAtMs,
      }));
      await this.#options.files?.write(fileName, JSON.stringify(stored), { sync: true }).catch(() => {
        this.#isSaved = false;
      });
    }));
  }

  #add(entry: Entry): Entry {
    this.#entries.set(keyOf(entry.name), entry);
    this.#taken.add(entry.address);
    return entry;
  }
}
