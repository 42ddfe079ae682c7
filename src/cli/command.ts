/**
 * Defines CLI commands. A command has a name, a table of flags, help generated from that table, and a function that
 * returns the exit code. Commands print through their context and throw {@link CliError} for errors that the user can
 * fix, so tests can run them in-process.
 */
import { messageOf } from '../base/lib/index.ts';
import { AgentClient, resolveClientOptions } from '../api-client/index.ts';
import { FlagError, type FlagValues } from '../base/config/index.ts';
import type { Clock, Terminal } from '../base/interfaces/index.ts';
import { systemRoots } from '../platform/net/system-roots.ts';
import type { CommandGrammar, FlagGrammar } from './argument-grammar.ts';
import { parseArguments } from './arguments.ts';
import { examples } from './help-examples.ts';
import { escapeControls, wrap } from './text-formatting.ts';

interface CliOutput {
  /** Returns false if the data is buffered because the reader is slow. */
  write(data: string | Uint8Array): unknown;
  /** Resolves when the buffered data has been written. */
  flushed?(): Promise<void>;
  /** The file descriptor, which lets a child process write to the same output directly. */
  readonly descriptor?: number;
}

/**
 * The streams, environment and signals of one invocation. `process-main.ts` passes the real ones and tests pass fakes.
 */
export interface CliIo {
  readonly stdin: AsyncIterable<Uint8Array | string> & { readonly isTTY?: boolean };
  readonly stdout: CliOutput;
  readonly stderr: CliOutput;
  /**
   * Returns a variant of stdout for the log of a long-running command. A write to it never blocks, and a failed write
   * does not end the process.
   */
  readonly logOutput?: () => CliOutput;
  readonly env: NodeJS.ProcessEnv;
  /** Whether stdout is a terminal. */
  readonly isTTY: boolean;
  /** The terminal, if stdout is a TTY. */
  readonly terminal?: Terminal | undefined;
  /**
   * Handles signals with `callback` instead of exiting, until the returned function is called.
   * @param signals The default is SIGINT and SIGTERM. SIGPIPE stands for any failed write to stdout or stderr.
   */
  onSignal(callback: (signal: NodeJS.Signals) => void, signals?: readonly NodeJS.Signals[]): () => void;
}

/** What the commands need from the rest of the program. */
export interface CliDependencies {
  /** Runs the agent with the arguments after `agent` and resolves with the exit code. */
  readonly runAgent: (argv: readonly string[], io: CliIo) => Promise<number>;
  readonly version: VersionInfo;
}

export interface VersionInfo {
  /** Portolan's own version, such as `1.2.3`. */
  readonly version: string;
  /** The commit of this build, or "" if unknown. */
  readonly revision: string;
  /** The Consul version whose behaviour is matched, `1.8.7`. */
  readonly consul: string;
}

/** Ends a command with an error. The message is printed to stderr without a prefix. */
export class CliError extends Error {
  readonly exitCode: number;
  /** Whether to print the command's help after the message. */
  readonly usage: boolean;

  constructor(message: string, { exitCode = 1, usage = false, cause }: CliErrorOptions = {}) {
    super(message, { cause });
    this.name = 'CliError';
    this.exitCode = exitCode;
    this.usage = usage;
  }
}

interface CliErrorOptions {
  readonly exitCode?: number;
  readonly usage?: boolean;
  readonly cause?: unknown;
}

interface FlagSpec extends FlagGrammar {
  readonly help: string;
  /** The placeholder for the value in the help, such as `ADDR` in `-http-addr=ADDR`. */
  readonly value?: string;
  /** The ways to write the flag, such as `-f` and `--file`. The default is its name after one dash. */
  readonly spellings?: readonly string[];
  /** Marks a flag that configures the connection to the agent. Such flags are listed last in the help. */
  readonly isForConnection?: true;
  /** Marks a `-namespace` flag that does not select a Consul namespace, so the API client must ignore it. */
  readonly isLabelNamespace?: true;
}
export type FlagSpecs = Readonly<Record<string, FlagSpec>>;
export type ValuesOf<S extends FlagSpecs> = FlagValues<{ readonly [N in keyof S]: S[N]['kind'] }>;

interface CommandContext<S extends FlagSpecs> {
  readonly io: CliIo;
  readonly dependencies: CliDependencies;
  readonly values: ValuesOf<S>;
  /** The positional arguments. For a command without operands, these are the words that were ignored. */
  readonly args: readonly string[];
  readonly help: string;
  /** Whether to colour stdout. */
  readonly color: boolean;
  /** Writes a line to stdout, with its control characters escaped. */
  readonly out: (line: string) => void;
  /** Writes a line with colour codes to stdout. The caller must have made the text between them printable. */
  readonly outStyled: (line: string) => void;
  /** Writes a line to stderr, with its control characters escaped. */
  readonly warn: (line: string) => void;
  /** Returns the API client that the flags and the environment configure. It is closed when the command ends. */
  readonly client: () => AgentClient;
}

export interface CommandDefinition<S extends FlagSpecs> extends CommandGrammar {
  /** One line for lists of commands. */
  readonly summary: string;
  /** Paragraphs for the help. One that starts with "- " is an item of a list. */
  readonly description: readonly string[];
  readonly flags: S;
  /** Marks a command whose own flags end at the first positional argument, because another command line follows. */
  readonly wrapsCommand?: true;
  /** The environment variables that the help lists, with their descriptions. */
  readonly environment?: Readonly<Record<string, string>>;
  /** The exit code for invalid flags. */
  readonly usageExitCode?: number;
  /**
   * Applies `-stale` to all requests of the command. A command that writes must not set this, because it could write
   * back outdated data.
   */
  readonly allowsStaleReads?: true;
  /**
   * The token file to suggest after a denial, instead of the one that the agent names for a single request. It is null
   * if the command explains denials itself.
   */
  readonly sufficientToken?: string | null;
  run(context: CommandContext<S>): Promise<number> | number;
}

export type CommandDocumentation = Omit<CommandDefinition<FlagSpecs>, 'run'>;

export interface Command {
  readonly name: string;
  readonly summary: string;
  readonly help: string;
  /** The command's definition, from which its help is generated. */
  readonly documentation: CommandDocumentation;
  /** The flags for shell completion, sorted. A name lacks the first dash, so that of `--file` is `-file`. */
  readonly flags: readonly { readonly name: string; readonly help: string }[];
  /** Runs the command with the arguments after its name and resolves with the exit code. */
  execute(argv: readonly string[], io: CliIo, dependencies: CliDependencies): Promise<number>;
}

/**
 * A lightweight clock for request timeouts, which need not be exact. The agent's clock and `performance` would each
 * load another Node.js module.
 */
const timeoutClock: Clock = {
  monotonicMs: () => process.uptime() * 1_000,
  wallMs: () => Date.now(),
  after(delayMs, callback) {
    const timer = setTimeout(callback, delayMs).unref();
    return { cancel: () => clearTimeout(timer) };
  },
};

/** The interval of the no-op timer that keeps the process alive, in ms. Any large value works. */
const keepAliveMs = 60_000;

/** Creates a command from its definition. */
export function command<const S extends FlagSpecs>(definition: CommandDefinition<S>): Command {
  const { name, summary, flags, usageExitCode = 1 } = definition;
  // The help is built lazily, because most invocations do not need it.
  let text: string | undefined;
  const help = (): string => (text ??= formatHelp(definition));
  return {
    name,
    summary,
    documentation: definition,
    get help() {
      return help();
    },
    flags: Object.keys(flags)
      .sort()
      .map((flag) => ({ name: flag, help: flags[flag]!.help })),
    async execute(argv, io, dependencies) {
      if (hasHelpFlag(argv)) {
        io.stdout.write(`${help()}\n`);
        return 0;
      }
      let client: AgentClient | undefined;
      // The system clock's timers are unreferenced, so this interval keeps the process alive while a command waits.
      const keepAliveTimer = setInterval(() => undefined, keepAliveMs);
      /** Names the token to use if the command has failed after the agent denied one of its requests. */
      const withTokenHint = (exitCode: number): number => {
        if (exitCode === 0 || client?.sufficientToken === undefined || definition.sufficientToken === null)
          return exitCode;
        io.stderr.write(`${tokenHint(definition.sufficientToken ?? client.sufficientToken)}\n`);
        return exitCode;
      };
      try {
        const { values, args, warnings } = await parseArguments(definition, argv);
        for (const warning of warnings) io.stderr.write(`Warning: ${warning}\n`);
        const exitCode = await definition.run({
          io,
          dependencies,
          values: values as ValuesOf<S>,
          args,
          get help() {
            return help();
          },
          color: io.isTTY && !io.env.NO_COLOR && io.env.TERM !== 'dumb',
          out: (line) => void io.stdout.write(`${escapeControls(line)}\n`),
          outStyled: (line) => void io.stdout.write(`${line}\n`),
          warn: (line) => void io.stderr.write(`${escapeControls(line)}\n`),
          client: () => (client ??= openClient(io, definition, values)),
        });
        return withTokenHint(exitCode);
      } catch (error) {
        if (error instanceof FlagError) {
          const { formatFlagError } = await import('./flag-error.ts');
          io.stderr.write(formatFlagError(error, help(), Object.keys(flags)));
          return usageExitCode;
        }
        if (!(error instanceof CliError)) throw error;
        io.stderr.write(`${escapeControls(error.message)}\n${error.usage ? `\n${help()}\n` : ''}`);
        return withTokenHint(error.exitCode);
      } finally {
        clearInterval(keepAliveTimer);
        client?.close();
      }
    },
  };
}

function tokenHint(file: string): string {
  return (
    `This command needs the token in ${file}: export CONSUL_HTTP_TOKEN="$(cat ${file})"\n` +
    'Pass it into a container with: docker compose exec -e CONSUL_HTTP_TOKEN portolan portolan COMMAND\n' +
    'If you did, run "portolan doctor", because an agent that reaches no server cannot check tokens.'
  );
}

/** Returns whether the arguments contain a help flag. As in Consul, it may appear anywhere before `--`. */
export function hasHelpFlag(argv: readonly string[]): boolean {
  const end = argv.indexOf('--');
  return (end === -1 ? argv : argv.slice(0, end)).some((word) => ['-h', '-help', '--help'].includes(word));
}

function openClient(
  { env, stderr }: CliIo,
  { flags, allowsStaleReads }: CommandDocumentation,
  flagValues: object,
): AgentClient {
  const values = flagValues as Readonly<Record<string, string>>;
  requireDefaultPartition(values.partition);
  try {
    const options = resolveClientOptions(env, {
      httpAddr: values['http-addr'],
      token: values.token,
      tokenFile: values['token-file'],
      caFile: values['ca-file'],
      caPath: values['ca-path'],
      clientCert: values['client-cert'],
      clientKey: values['client-key'],
      tlsServerName: values['tls-server-name'],
      datacenter: values.datacenter,
      namespace: flags.namespace?.isLabelNamespace ? undefined : values.namespace,
      stale: allowsStaleReads && Boolean(values.stale),
    });
    if (options.warning !== undefined) stderr.write(`Warning: ${options.warning}\n`);
    return new AgentClient({ ...options, systemTrust: () => ({ ca: systemRoots(env)?.slice() }) }, timeoutClock);
  } catch (error) {
    throw new CliError(`Error connecting to Consul agent: ${messageOf(error)}`, { cause: error });
  }
}

/** Awaits `work` and converts a rejection into a {@link CliError} with the message `prefix: reason`. */
export async function attempt<T>(prefix: string, work: Promise<T>): Promise<T> {
  try {
    return await work;
  } catch (error) {
    throw new CliError(`${prefix}: ${messageOf(error)}`, { cause: error });
  }
}

/** Returns the result of `read` and converts an exception into a {@link CliError} with the same message. */
export function orCliError<T>(read: () => T): T {
  try {
    return read();
  } catch (error) {
    if (error instanceof CliError) throw error;
    throw new CliError(messageOf(error), { cause: error });
  }
}

/** Rejects any other partition in the CLI, because a Consul 1.8 agent would use the default one instead. */
export function requireDefaultPartition(partition = ''): void {
  if (partition === '' || partition === 'default') return;
  throw new CliError('-partition must be "default", because partitions are a Consul Enterprise feature');
}

/** Throws if there are positional arguments. */
export function expectNoArgs(args: readonly string[]): void {
  if (args.length > 0) throw new CliError(`Too many arguments (expected 0, got ${args.length})`);
}

/**
 * Builds a command's help from its definition, with an example, the command's own flags and then the connection flags.
 * @param first The most commonly used flags, which are listed before the others.
 */
export function formatHelp(
  { name, operands, description, flags, environment }: CommandDocumentation,
  first: readonly string[] = [],
): string {
  const lines = [
    `Usage: portolan ${name}${Object.keys(flags).length > 0 ? ' [options]' : ''}${operands ? ` ${operands}` : ''}`,
  ];
  for (const [index, paragraph] of description.entries()) {
    const isItem = paragraph.startsWith('- ');
    if (!isItem || !description[index - 1]?.startsWith('- ')) lines.push('');
    if (isItem) lines.push(`  - ${wrap(paragraph.slice(2), 4).join('\n').trimStart()}`);
    else lines.push(...wrap(paragraph, 2));
  }
  const example = examples[name];
  if (example !== undefined) lines.push('', 'Example:', '', `  portolan ${example}`);
  const list = (title: string, names: readonly string[]): void => {
    if (names.length === 0) return;
    lines.push('', title);
    for (const flag of names) lines.push('', `  ${flagSyntax(flag, flags[flag]!)}`, ...wrap(flags[flag]!.help, 6));
  };
  const others = Object.keys(flags)
    .filter((flag) => !first.includes(flag))
    .sort();
  const commandFlags = others.filter((flag) => flags[flag]!.isForConnection !== true);
  list('Options:', first.length > 0 ? first : commandFlags);
  if (first.length > 0) list('More options:', commandFlags);
  list(
    'Connection options:',
    others.filter((flag) => flags[flag]!.isForConnection === true),
  );
  if (environment !== undefined) {
    lines.push('', 'Environment variables:');
    for (const [variable, help] of Object.entries(environment)) lines.push('', `  ${variable}`, ...wrap(help, 6));
  }
  return lines.join('\n');
}

export const spellingsOf = (name: string, { spellings }: FlagSpec): readonly string[] => spellings ?? [`-${name}`];

/** Returns a flag as the help shows it, such as `-http-addr=ADDR` or `-f, --file=FILE`. */
export function flagSyntax(name: string, flag: FlagSpec): string {
  const { kind, value = kind === 'map' ? 'KEY=VALUE' : 'VALUE' } = flag;
  return `${spellingsOf(name, flag).join(', ')}${kind === 'bool' ? '' : `=${value}`}`;
}
