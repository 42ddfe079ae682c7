import type { FlagSpecs } from '../command.ts';

/** Describes options in Compose's form. A key is the syntax, such as `-f, --file=FILE`, and its value is the help. */
export function options(helpBySyntax: Readonly<Record<string, string>>): FlagSpecs {
  const entries = Object.entries(helpBySyntax).map(([syntax, help]): [string, FlagSpecs[string]] => {
    const [names = '', value] = syntax.split(/=(.*)/);
    const spellings = names.split(', ');
    const name = spellings.at(-1)!.replace(/^-+/, '');
    return [name, value === undefined ? { kind: 'bool', spellings, help } : { kind: 'string', spellings, help, value }];
  });
  return Object.fromEntries(entries);
}
