/** Rules that somebody types: the words in them that say nothing, which the servers pass over in silence. */
import { parseHclOrJson } from '../../codec/index.ts';
import { namedResources, singleResources } from '../../model/index.ts';
import { suggestion } from '../suggest-command.ts';

const words = [...singleResources, ...namedResources.flatMap((name) => [name, `${name}_prefix`])];

/** One line for each word at the top that is no resource. A text that cannot be read is for the servers to refuse. */
export function idleRules(text: string): readonly string[] {
  if (text.trim() === '') return ['Warning: the rules are empty, so the policy gives and denies nothing.'];
  let document: unknown;
  try {
    document = parseHclOrJson(text);
  } catch {
    return [];
  }
  return Object.keys(document as object)
    .filter((word) => !(words as readonly string[]).includes(word.toLowerCase()))
    .map((word) => {
      const meant = suggestion(word, words);
      return `Warning: "${word}" is no resource, so that rule gives and denies nothing.${meant === undefined ? '' : ` Did you mean "${meant}"?`}`;
    });
}
