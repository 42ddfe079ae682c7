// Builds the sections of docs/reference/cli.md from the command table.
import { commands } from '../../../src/cli/command-table.ts';
import { type Command, type FlagSpecs, flagSyntax } from '../../../src/cli/command.ts';
import { clientFlags, formatFlag, namespaceFlag, serverFlags } from '../../../src/cli/shared-flags.ts';
import { mappingFlags } from '../../../src/cli/shared/registrator/registrator-flags.ts';
import { projectOptions } from '../../../src/cli/workstation/app-options.ts';

/** The groups of flags that the page describes once, by the title of their section. */
const sharedFlags: Readonly<Record<string, FlagSpecs>> = {
  Connection: clientFlags,
  Query: { datacenter: serverFlags.datacenter, stale: serverFlags.stale },
  Namespace: namespaceFlag,
  Output: formatFlag,
  Mapping: mappingFlags,
  Project: projectOptions,
};

/** Converts help text to Markdown. Flags and quoted commands become inline code, and the rest is escaped. */
function markdown(text: string): string {
  return text
    .split(/("portolan [^"]+"|(?<=^|[ (])--?[a-z][\w-]*(?:=[\w-]+)?)/)
    .map((part, index) =>
      index % 2 === 1 ? `\`${part.replaceAll('"', '')}\`` : part.replaceAll(/[*|<$]|(?<!\w)_/g, String.raw`\$&`),
    )
    .join('');
}

function flagTable(flags: FlagSpecs): string {
  const rows = Object.keys(flags)
    .sort()
    .map((name) => {
      const syntax = flagSyntax(name, flags[name]!).replaceAll('|', String.raw`\|`);
      return `| \`${syntax}\` | ${markdown(flags[name]!.help)} |`;
    });
  return ['| Flag | Description |', '| --- | --- |', ...rows].join('\n');
}

function commandSection({ help, documentation: { name, description, flags } }: Command): string {
  const groups = Object.entries(sharedFlags).filter(([, group]) =>
    Object.entries(group).every(([flag, spec]) => flags[flag] === spec),
  );
  const ownFlags = Object.entries(flags).filter(([flag]) => !groups.some(([, group]) => flag in group));
  const links = groups.map(([title]) => title.toLowerCase()).map((title) => `[${title}](#${title}-flags)`);
  const usage = help.split('\n', 1)[0]!.replace('Usage: ', '');
  return [
    `### ${name}`,
    `\`${usage}\`${links.length > 0 ? ` (shared flags: ${links.join(', ')})` : ''}`,
    // The items of a list have no empty lines between them.
    description
      .map(markdown)
      .join('\n\n')
      .replaceAll(/^(- .*\n)\n(?=- )/gm, '$1'),
    ...(ownFlags.length > 0 ? [flagTable(Object.fromEntries(ownFlags))] : []),
  ].join('\n\n');
}

const sorted = commands.toSorted((a, b) => (a.name < b.name ? -1 : 1));

export const cliTables: Readonly<Record<string, string>> = {
  'command index': [
    '| Command | Summary |',
    '| --- | --- |',
    ...sorted.map(({ name, summary }) => `| [${name}](#${name.replaceAll(' ', '-')}) | ${markdown(summary)} |`),
  ].join('\n'),
  'shared flags': Object.entries(sharedFlags)
    .map(([title, flags]) => `### ${title} flags\n\n${flagTable(flags)}`)
    .join('\n\n'),
  commands: sorted.map(commandSection).join('\n\n'),
};
