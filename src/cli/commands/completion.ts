import {
  appendFileSync,
  existsSync,
  mkdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { CliError, type CliIo, type Command, command } from '../command.ts';
import { type CompletionNode, completionScript, shells } from '../completion.ts';
import { writeFileDurably } from '../shared/data/durable-file.ts';

/**
 * The command appends this comment to the line that it adds to a shell startup file. Uninstalling uses the comment to
 * find and remove the line.
 */
const marker = '# portolan completion';

/**
 * Creates the `completion` command. `nodes` lists all commands and flags. It is a parameter, because importing the
 * command table, which contains this command, would be circular.
 */
export function completion(nodes: () => readonly CompletionNode[]): Command {
  return command({
    name: 'completion',
    operands: shells.join('|'),
    summary: 'Generate a shell completion script',
    description: [
      'Prints the completion script for a shell. To enable it in the current shell, run "source <(portolan completion bash)". To enable it permanently, run "portolan -autocomplete-install"; "portolan -autocomplete-uninstall" removes it.',
    ],
    flags: {},
    run({ io, args }) {
      const shell = shells.find((one) => one === args[0]);
      if (shell === undefined || args.length > 1) throw new CliError(`Specify one shell: ${shells.join(', ')}`);
      io.stdout.write(completionScript(shell, nodes()));
      return 0;
    },
  });
}

/** Installs or uninstalls completion in the startup files of the user's shells. */
export function setUpCompletion(io: CliIo, install: boolean, nodes: readonly CompletionNode[]): number {
  const home = io.env.HOME ?? '';
  if (home === '') {
    io.stderr.write('Cannot find the shell startup files, because HOME is not set\n');
    return 1;
  }
  const changedFiles: string[] = [];
  for (const [shell, file] of [
    ['bash', '.bashrc'],
    ['zsh', '.zshrc'],
  ] as const) {
    const path = join(home, file);
    if (!existsSync(path)) continue;
    // The file is read as Latin-1, so that every byte is written back unchanged, whatever its real encoding is.
    const lines = readFileSync(path, 'latin1').split('\n');
    const others = lines.filter((line) => !line.endsWith(marker));
    if (install && others.length === lines.length) {
      const separator = lines.at(-1) === '' ? '' : '\n';
      appendFileSync(
        path,
        `${separator}command -v portolan >/dev/null && source <(portolan completion ${shell}) ${marker}\n`,
      );
      changedFiles.push(path);
    }
    if (!install && others.length < lines.length) {
      writeFileDurably(realpathSync(path), Buffer.from(others.join('\n'), 'latin1'), statSync(path).mode);
      changedFiles.push(path);
    }
  }
  const fishFolder = join(io.env.XDG_CONFIG_HOME ?? join(home, '.config'), 'fish');
  const fishFile = join(fishFolder, 'completions', 'portolan.fish');
  if (install && existsSync(fishFolder)) {
    mkdirSync(dirname(fishFile), { recursive: true });
    writeFileSync(fishFile, completionScript('fish', nodes));
    changedFiles.push(fishFile);
  }
  if (!install && existsSync(fishFile)) {
    rmSync(fishFile);
    changedFiles.push(fishFile);
  }
  const noChangeMessage = install
    ? 'Nothing to do: completion is already installed, or no bash, zsh or fish startup file exists'
    : 'Nothing to do: completion is not installed';
  io.stdout.write(
    changedFiles.length === 0 ? `${noChangeMessage}\n` : changedFiles.map((path) => `Updated ${path}\n`).join(''),
  );
  return 0;
}
