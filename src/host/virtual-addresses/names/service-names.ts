/** An index of service names, which tells without a catalog read which services a virtual name may cover. */
import { baseNameOf } from '../../../base/model/index.ts';

/** The number of ports of one name. The limit also applies to unrelated services that end with a number. */
const portsMax = 64;

export class ServiceNames {
  /** The number of spellings of each name in lower case. */
  readonly #names = new Counts();
  readonly #byBaseName = new Map<string, Set<string>>();
  readonly #endings = new Counts();

  add(spelling: string): void {
    const name = spelling.toLowerCase();
    if (this.#names.add(name, 1) > 1) return;
    for (const ending of endingsOf(name)) this.#endings.add(ending, 1);
    const baseName = baseNameOf(name);
    if (baseName !== undefined) this.#byBaseName.set(baseName, (this.#byBaseName.get(baseName) ?? new Set()).add(name));
  }

  /** @param spelling a name that has been added. */
  delete(spelling: string): void {
    const name = spelling.toLowerCase();
    if (this.#names.add(name, -1) > 0) return;
    for (const ending of endingsOf(name)) this.#endings.add(ending, -1);
    const baseName = baseNameOf(name);
    if (baseName === undefined) return;
    const services = this.#byBaseName.get(baseName)!;
    services.delete(name);
    if (services.size === 0) this.#byBaseName.delete(baseName);
  }

  has(name: string): boolean {
    return this.#names.has(name);
  }

  /** Returns the services that consist of the name and a port. */
  suffixedOf(name: string): readonly string[] {
    const services: string[] = [];
    for (const service of this.#byBaseName.get(name) ?? []) if (services.push(service) === portsMax) break;
    return services;
  }

  covers(name: string): boolean {
    return this.has(name) || this.#byBaseName.has(name);
  }

  /** Returns whether a service may be `PROJECT-NAME`, for any project. */
  hasEnding(name: string): boolean {
    return this.#endings.has(name);
  }
}

/** A multiset of names. */
export class Counts extends Map<string, number> {
  /** @returns the new count. */
  add(name: string, by: 1 | -1): number {
    const count = (this.get(name) ?? 0) + by;
    if (count > 0) this.set(name, count);
    else this.delete(name);
    return count;
  }
}

/** Returns what follows each hyphen, with and without a port suffix. */
function endingsOf(service: string): readonly string[] {
  return [service, baseNameOf(service) ?? ''].flatMap((name) =>
    [...name.matchAll(/-/g)].map(({ index }) => name.slice(index + 1)),
  );
}
