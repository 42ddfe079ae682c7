/**
 * Tracks the source location of each setting for error messages. A location is looked up by the containing block or
 * list and the key. Defaults and flags have no location; a message about a flag names the flag itself.
 */
import type { TextPlaces } from '../../codec/index.ts';
import { WideMap } from '../../lib/index.ts';

/** The file or fragment that settings came from. */
export interface SettingsText {
  readonly path: string;
  /** Undefined if the text has only one line. */
  readonly places: TextPlaces | undefined;
}

/** A block or list as the parser returned it, with its source file. */
interface Written {
  readonly text: SettingsText;
  readonly holder: object;
}

interface Origin extends Written {
  readonly key: string | number;
}

export class Origins {
  /** The sources of blocks and lists whose keys are unchanged from the file, so that no per-key entry is needed. */
  readonly #written = new WideMap<object, Written>();
  /** The origins of single settings, which take precedence. */
  readonly #origins = new WideMap<object, Map<string | number, Origin>>();

  /**
   * Records that the keys of `container` come from the same keys of `source`, unless {@link record} overrides one. Call
   * it only once per container.
   */
  noteAll(holder: object, written: Written): void {
    this.#written.add(holder, written);
  }

  note(holder: object, key: string | number, origin: Origin | undefined): void {
    if (origin === undefined) return;
    let notes = this.#origins.get(holder);
    if (notes === undefined) this.#origins.add(holder, (notes = new Map()));
    notes.set(key, origin);
  }

  /** Copies the origin of a setting that has moved to another container. */
  carry(holder: object, key: string | number, other: object, otherKey: string | number = key): void {
    this.note(other, otherKey, this.#originOf(holder, key));
  }

  /** Copies `container` without the given keys, and keeps the origins of the others. */
  without<T extends object, K extends keyof T>(holder: T, ...keys: readonly K[]): Omit<T, K> {
    const copy: Partial<T> = { ...holder };
    for (const key of keys) delete copy[key];
    for (const key of Object.keys(copy)) this.carry(holder, key, copy);
    return copy as Omit<T, K>;
  }

  /** Returns a location such as `c.hcl, line 3, column 5`, or "" if it is unknown. */
  of(holder: object, key: string | number): string {
    const origin = this.#originOf(holder, key);
    if (origin === undefined) return '';
    const { path, places } = origin.text;
    const place = places?.of(origin.holder, origin.key);
    return place === undefined ? path : `${path}, line ${place.line}, column ${place.column}`;
  }

  /** Like {@link of}, for a path such as `services[2].port` below `root`. Falls back to the enclosing block. */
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
