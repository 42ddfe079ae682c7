/**
 * Where each setting was written, so that a complaint about it can say so: by the block or list that holds it, and its
 * key there. Defaults and flags have no place; a flag's name is in the complaint itself.
 */
import type { TextPlaces } from '../../codec/index.ts';
import { WideMap } from '../../lib/index.ts';

/** A text that settings came from. */
export interface SettingsText {
  readonly path: string;
  /** undefined where the text has only one line. */
  readonly places: TextPlaces | undefined;
}

/** What the reader of a text made of it: a block or a list there. */
interface Written {
  readonly text: SettingsText;
  readonly holder: object;
}

interface Origin extends Written {
  readonly key: string | number;
}

export class Origins {
  /** Of blocks and lists whose settings have the keys that they have in the text, so that none needs a note. */
  readonly #written = new WideMap<object, Written>();
  /** Of single settings; these count first. */
  readonly #origins = new WideMap<object, Map<string | number, Origin>>();

  /** What `holder` has stands in the text under the same keys of `written`, unless {@link note} says otherwise; told once. */
  noteAll(holder: object, written: Written): void {
    this.#written.add(holder, written);
  }

  note(holder: object, key: string | number, origin: Origin | undefined): void {
    if (origin === undefined) return;
    let notes = this.#origins.get(holder);
    if (notes === undefined) this.#origins.add(holder, (notes = new Map()));
    notes.set(key, origin);
  }

  /** A setting that lies in another holder now. */
  carry(holder: object, key: string | number, other: object, otherKey: string | number = key): void {
    this.note(other, otherKey, this.#originOf(holder, key));
  }

  /** A copy of `holder` without some of its settings. */
  without<T extends object, K extends keyof T>(holder: T, ...keys: readonly K[]): Omit<T, K> {
    const copy: Partial<T> = { ...holder };
    for (const key of keys) delete copy[key];
    for (const key of Object.keys(copy)) this.carry(holder, key, copy);
    return copy as Omit<T, K>;
  }

  /** `c.hcl, line 3, column 5`, or "" when it is not known. */
  of(holder: object, key: string | number): string {
    const origin = this.#originOf(holder, key);
    if (origin === undefined) return '';
    const { path, places } = origin.text;
    const place = places?.of(origin.holder, origin.key);
    return place === undefined ? path : `${path}, line ${place.line}, column ${place.column}`;
  }

  /** The same for a path like `dns_config.soa` or `services[2].port` below `root`; of the block when it has none itself. */
  at(root: object, path: string): string {
    let found = '';
    let holder: unknown = root;
    for (const [, name, index, quoted] of path.matchAll(/([^.[\]"]+(?=\.|\[|$))|\[(\d+)\]|\["(.*?)"\]/g)) {
      if (typeof holder !== 'object' || holder === null) break;
      const key = index === undefined ? (name ?? quoted ?? '') : Number(index);
      found = this.of(holder, key) || found;
      holder = (holder as Readonly<Record<string, unknown>>)[key];
    }
    return found;
  }

  #originOf(holder: object, key: string | number): Origin | undefined {
    const origin = this.#origins.get(holder)?.get(key);
    if (origin !== undefined) return origin;
    const written = this.#written.get(holder);
    return written === undefined || !Object.hasOwn(holder, key) ? undefined : { ...written, key };
  }
}
