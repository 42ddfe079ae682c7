/** A text filter and a choice of states for a list. Both are stored in the URL. */
import type { JSX } from 'preact';
import { useMemo } from 'preact/hooks';
import { navigate, query } from '../../router.ts';

/** Returns the URL of the current page with changed query parameters. An empty value removes a parameter. */
export function urlWith(changes: Readonly<Record<string, string>>): string {
  const next = new URLSearchParams(query.value);
  for (const [name, value] of Object.entries(changes)) {
    if (value === '') next.delete(name);
    else next.set(name, value);
  }
  const text = next.toString();
  return `${location.pathname}${text === '' ? '' : `?${text}`}`;
}

export const filterText = (): string => query.value.get('filter') ?? '';
export const selectedState = (): string => query.value.get('state') ?? '';

/** Splits a filter into lower-case terms, which must all match. */
export const termsOf = (filter: string): readonly string[] => filter.toLowerCase().split(/\s+/).filter(Boolean);

/** Returns whether each term occurs in at least one of the texts. */
export function matchesTerms(terms: readonly string[], texts: readonly string[]): boolean {
  return terms.every((term) => texts.some((text) => text.toLowerCase().includes(term)));
}

/** Returns the items that match the filter in the URL. `textsOf` may change only together with `items`. */
export function useMatching<T>(items: readonly T[], textsOf: (item: T) => readonly string[]): readonly T[] {
  return useMemo(() => {
    const terms = termsOf(filterText());
    return items.filter((item) => matchesTerms(terms, textsOf(item)));
  }, [items, filterText()]);
}

/** The predicates of the selectable states, by name. */
export type StateFilters<T> = Readonly<Record<string, (item: T) => boolean>>;

export function useInSelectedState<T>(items: readonly T[], states: StateFilters<T>): readonly T[] {
  const state = selectedState();
  return useMemo(() => (Object.hasOwn(states, state) ? items.filter(states[state]!) : items), [items, state]);
}

/**
 * @param props.items The items that match the text, in any state.
 * @param props.subjectOf Items with the same subject count once.
 */
export function FilterBar<T>(props: {
  readonly label: string;
  readonly placeholder: string;
  readonly items: readonly T[];
  readonly states: StateFilters<T>;
  readonly subjectOf?: (item: T) => string;
}): JSX.Element {
  const { label, placeholder, items, states, subjectOf } = props;
  const countOf = (some: readonly T[]): number => (subjectOf ? new Set(some.map(subjectOf)).size : some.length);
  const choices: readonly (readonly [string, number])[] = [
    ['', countOf(items)],
    ...Object.entries(states).map(([state, matches]) => [state, countOf(items.filter(matches))] as const),
  ];
  return (
    <form class="filter" role="search" onSubmit={(event) => event.preventDefault()}>
      <input
        id="filter"
        aria-label={label}
        placeholder={placeholder}
        autocomplete="off"
        value={filterText()}
        onInput={(event) => navigate(urlWith({ filter: event.currentTarget.value }), { replace: true })}
      />
      <span id="states">
        {choices.map(([state, number]) => (
          <a key={state} href={urlWith({ state })} aria-current={state === selectedState() ? 'true' : undefined}>
            {state || 'all'} {number.toLocaleString('en')}
          </a>
        ))}
      </span>
    </form>
  );
}
