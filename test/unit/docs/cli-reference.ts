// Builds the tables of docs/reference/cli.md from the command table.
import { completionNodes } from '../../../src/cli/command-table.ts';
import { type FlagSpecs, flagSyntax } from '../../../src/cli/command.ts';
import { clientFlags, formatFlag, namespaceFlag, serverFlags } from '../../../src/cli/shared-flags.ts';
import { code, table } from './markdown.ts';

/** The groups of flags that the page describes once, by the title of their section. */
const sharedFlags: Readonly<Record<string, FlagSpecs>> = {
  Connection: clientFlags,
  Query: { datacenter: serverFlags.datacenter, stale: serverFlags.stale },
  Namespace: namespaceFlag,
  Output: formatFlag,
};

/** Converts help text to Markdown. Flags and quoted commands become inline code, and the rest is escaped, except for `|`, which `table` escapes. */
function markdown(text: string): string {
  return text
    .split(/("portolan [^"]+"|(?<=^|[ (])--?[a-z][\w-]*(?:=[\w-]+)?)/)
    .map((part, index) =>
      index % 2 === 1 ? `\`${part.replaceAll('"', '')}\`` : part.replaceAll(/[*<$]|(?<!\w)_/g, String.raw`\$&`),
    )
    .join('');
}

function flagTable(flags: FlagSpecs): string {
  const rows = Object.keys(flags)
    .sort()
    .map((name) => [code(flagSyntax(name, flags[name]!)), markdown(flags[name]!.help)]);
  return table(['Flag', 'Description'], rows);
}

const topLevel = completionNodes().find(({ name }) => name === '')!.words;

export const cliTables: Readonly<Record<string, string>> = {
  'command index': table(
    ['Command', 'Summary'],
    topLevel.map(([name, summary]) => [code(name), markdown(summary)]),
  ),
  'shared flags': Object.entries(sharedFlags)
    .map(([title, flags]) => `### ${title} flags\n\n${flagTable(flags)}`)
    .join('\n\n'),
};
