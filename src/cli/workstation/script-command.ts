/** Defines the commands that deploy/cluster.sh implements. The script parses the options, so here they are only described. */
import { type Command, type CommandDocumentation, formatHelp, hasHelpFlag, spellingsOf } from '../command.ts';
import { runScript } from './script-process.ts';

const environment = {
  PORTOLAN_CLUSTER_DIR: 'The directory of the secrets and of the list of hosts. The default is ~/cluster.',
  PORTOLAN_DRAIN_WAIT: 'The seconds for requests to finish before a container or host is removed. The default is 10.',
  PORTOLAN_IMAGE: 'A local image of the agent to use instead of building one from this installation.',
  PORTOLAN_TIMEOUT:
    'The seconds to wait for a new agent or container. The default is 120, or the longer start that a healthcheck allows.',
};

/** Creates a command whose last word is the script's subcommand. */
export function scriptCommand(documentation: CommandDocumentation): Command {
  const { name, summary, flags } = documentation;
  const help = (): string => formatHelp({ ...documentation, environment });
  return {
    name,
    summary,
    documentation,
    get help() {
      return help();
    },
    get flags() {
      return Object.entries(flags)
        .sort(([a], [b]) => (a < b ? -1 : 1))
        .flatMap(([key, flag]) => spellingsOf(key, flag).map((word) => ({ name: word.slice(1), help: flag.help })));
    },
    async execute(argv, io) {
      if (!hasHelpFlag(ownArguments(documentation, argv))) return runScript([name.split(' ').at(-1)!, ...argv], io);
      io.stdout.write(`${help()}\n`);
      return 0;
    },
  };
}

/** Returns the arguments that can be options of the command itself, rather than of a command that it wraps. */
export function ownArguments(
  { flags, wrapsCommand }: CommandDocumentation,
  argv: readonly string[],
): readonly string[] {
  if (!wrapsCommand) return argv;
  const withValue = Object.entries(flags).flatMap(([name, flag]) =>
    flag.kind === 'bool' ? [] : spellingsOf(name, flag),
  );
  const options: string[] = [];
  for (let index = 0; argv[index]?.startsWith('-'); index++) {
    const option = argv[index]!;
    options.push(option);
    if (withValue.includes(option)) index++;
  }
  return options;
}
