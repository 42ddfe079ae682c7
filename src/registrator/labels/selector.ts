/**
 * Label selectors in the forms that Kubernetes' command line takes and Docker's filters suggest:
 *
 *     key   !key   key=value   key!=value   !key=value   key in (a,b)   key notin (a,b)
 *
 * A container without the label passes every "not" form.
 */

export interface SelectorTerm {
  readonly text: string;
  readonly key: string;
  /** Whether the label must be there with one of the values, or must not. */
  readonly wanted: boolean;
  /** undefined: any value. */
  readonly values: readonly string[] | undefined;
}

/** Terms of a configured text: commas separate, but for those between parentheses. */
export function splitSelector(text: string): readonly string[] {
  return text
    .split(/,(?![^(]*\))/)
    .map((term) => term.trim())
    .filter((term) => term !== '');
}

/**
 * Terms of one flag. It may be given several times, and a value may hold commas, so only a comma before something that
 * is a term beyond doubt separates.
 */
export function splitSelectorFlag(text: string): readonly string[] {
  return text
    .split(/,(?![^(]*\))(?=\s*(?:!|[^\s,=!()]+(?:\s*[=!]|\s+(?:not)?in\s*\()))/)
    .map((term) => term.trim())
    .filter((term) => term !== '');
}

/** undefined when it has none of the forms. */
export function parseSelectorTerm(text: string): SelectorTerm | undefined {
  const set = /^([^\s=!()]+)\s+(in|notin)\s*\(([^()]*)\)$/.exec(text);
  if (set !== null) {
    const values = set[3]!.split(',').map((value) => value.trim());
    return { text, key: set[1]!, wanted: set[2] === 'in', values };
  }
  const match = /^(!)?([^\s=!]+)(?:(!=|==?)(.*))?$/s.exec(text);
  if (match === null) return undefined;
  const [, not, key, operator, value] = match;
  if (not !== undefined && operator === '!=') return undefined;
  return {
    text,
    key: key!,
    wanted: not === undefined && operator !== '!=',
    values: operator === undefined ? undefined : [value!],
  };
}

export function selects(term: SelectorTerm, labels: Readonly<Record<string, string>>): boolean {
  const value = Object.hasOwn(labels, term.key) ? labels[term.key]! : undefined;
  const matches = value !== undefined && (term.values === undefined || term.values.includes(value));
  return matches === term.wanted;
}
