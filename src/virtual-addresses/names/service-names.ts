/** An index of service names, which tells without a catalog read which services a virtual name may cover. */
import { baseNameOf } from '../../lib/index.ts';

/** The number of ports of one name. The limit also applies to unrelated services that end with a number. */
const portsMax = 64;

export class ServiceNames {
  /** The names in lower case. */
  readonly all: ReadonlySet<string>;
  readonly #byBaseName = new Map<string, string[]>();
  #endings: ReadonlySet<string> | undefined;

  constructor(names: Iterable<string>) {
    this.all = new Set([...names].map((name) => name.toLowerCase()));
    for (const name of this.all) {
      const baseName = baseNameOf(name);
      if (baseName === undefined) continue;
      const services = this.#byBaseName.get(baseName) ?? [];
      if (services.length < portsMax) this.#byBaseName.set(baseName, [...services, name]);
    }
  }

  /** Returns the services that consist of the name and a port. */
  suffixedOf(name: string): readonly string[] {
    return this.#byBaseName.get(name) ?? [];
  }

  covers(name: string): boolean {
    return this.all.has(name) || this.#byBaseName.has(name);
  }

  /** Returns whether a service may be `PROJECT-NAME`, for any project. */
  hasEnding(name: string): boolean {
    this.#endings ??= new Set([...this.all, ...this.#byBaseName.keys()].flatMap(endingsOf));
    return this.#endings.has(name);
  }
}

const endingsOf = (name: string): readonly string[] =>
  [...name.matchAll(/-/g)].map(({ index }) => name.slice(index + 1));
