/** Warns about unknown resources in ACL rules, which the servers silently ignore. */
import { parseHclOrJson } from '../../codec/index.ts';
import { namedResources, singleResources } from '../../model/index.ts';
import { suggestion } from '../suggest-command.ts';

const resources = [...singleResources, ...namedResources.flatMap((name) => [name, `${name}_prefix`])];

/**
 * Returns one warning for each top-level key that is not a resource. Syntax errors are left to the servers to reject.
 */
export function ruleWarnings(text: string): readonly string[] {
  if (text.trim() === '') return ['Warning: the rules are empty, so the policy gives and denies nothing.'];
  let document: unknown;
  try {
    document = parseHclOrJson(text);
  } catch {
    return [];
  }
  return Object.keys(document as object)
    .filter((word) => !(resources as readonly string[]).includes(word.toLowerCase()))
    .map((word) => {
      const suggested = suggestion(word, resources);
      return `Warning: "${word}" is no resource, so that rule gives and denies nothing.${suggested === undefined ? '' : ` Did you mean "${suggested}"?`}`;
    });
}
