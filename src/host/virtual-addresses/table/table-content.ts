/**
 * Holds the elements that the table should have, and knows which of them the kernel lacks. Each element has one or more
 * owners, such as the names that share a target, and stays until the last one gives it up.
 */
import { isDeepStrictEqual } from 'node:util';
import type { Element, NumberOf } from './elements.ts';

export interface Changes {
  readonly removed: readonly Element[];
  readonly added: readonly Element[];
}

const idOf = ({ set, key }: Element): string => `${set} ${key}`;
const namesHost = ({ set }: Element): boolean => set === 'numbers' || set === 'members';

export class TableContent {
  readonly #owned = new Map<string, readonly Element[]>();
  readonly #wanted = new Map<string, { element: Element; uses: number }>();
  /** What the kernel has under each key that has changed since the last write. */
  readonly #outdated = new Map<string, Element | undefined>();
  /** A number is never used again, so that the kernel's memory of a former target cannot apply to another one. */
  readonly #numbers = new Map<string, number>();
  #lastNumber = 0;
  #addresses: readonly string[] | undefined;

  readonly numberOf: NumberOf = (key) => {
    if (!this.#numbers.has(key)) this.#numbers.set(key, ++this.#lastNumber);
    return this.#numbers.get(key)!;
  };

  get owners(): readonly string[] {
    return [...this.#owned.keys()];
  }

  /** The addresses of the targets and members. The list is the same object until one is added or removed. */
  get addresses(): readonly string[] {
    return (this.#addresses ??= [...this.#wanted.values()]
      .filter(({ element }) => namesHost(element))
      .map(({ element }) => element.key.split(' ')[0]!));
  }

  elementsOf(owner: string): readonly Element[] {
    return this.#owned.get(owner) ?? [];
  }

  /** Returns the address and port of a target. */
  targetOf(number: number): string | undefined {
    return this.#wanted.get(`targets ${number}`)?.element.value?.replace(' . ', ':');
  }

  /** Replaces the elements of an owner. @returns whether they have changed. */
  set(owner: string, elements: readonly Element[]): boolean {
    const earlier = this.elementsOf(owner);
    if (isDeepStrictEqual(elements, earlier)) return false;
    if (elements.length > 0) this.#owned.set(owner, elements);
    else this.#owned.delete(owner);
    for (const element of elements) this.#use(element);
    for (const element of earlier) this.#release(element);
    return true;
  }

  /** Returns the changes since the last call of this method or of {@link takeAll}. */
  takeChanges(): Changes {
    const removed: Element[] = [];
    const added: Element[] = [];
    for (const [id, before] of this.#outdated) {
      const after = this.#wanted.get(id)?.element;
      if (isDeepStrictEqual(before, after)) continue;
      if (before !== undefined) removed.push(before);
      if (after !== undefined) added.push(after);
    }
    this.#outdated.clear();
    return { removed, added };
  }

  takeAll(): readonly Element[] {
    this.#outdated.clear();
    return [...this.#wanted.values()].map(({ element }) => element);
  }

  #use(element: Element): void {
    const id = idOf(element);
    const known = this.#wanted.get(id);
    if (!this.#outdated.has(id)) this.#outdated.set(id, known?.element);
    if (known === undefined && namesHost(element)) this.#addresses = undefined;
    this.#wanted.set(id, { element, uses: (known?.uses ?? 0) + 1 });
  }

  #release(element: Element): void {
    const id = idOf(element);
    const known = this.#wanted.get(id)!;
    if (--known.uses > 0) return;
    if (!this.#outdated.has(id)) this.#outdated.set(id, known.element);
    this.#wanted.delete(id);
    if (namesHost(element)) this.#addresses = undefined;
    if (element.set === 'numbers') this.#numbers.delete(element.key);
  }
}
