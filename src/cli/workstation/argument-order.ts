/** Accepts Compose's order of arguments, in which the project's options precede the command: `app -f FILE ps`. */
import { spellingsOf } from '../command.ts';
import { fileOption, projectOptions } from './app-options.ts';

/** Compose has these too. The command refuses them by name, so their values must not be taken for the command. */
const unsupportedOptions = ['--ansi', '--parallel', '--progress'];
const optionsWithValue: ReadonlySet<string> = new Set([
  ...Object.entries({ ...fileOption, ...projectOptions }).flatMap(([name, flag]) => spellingsOf(name, flag)),
  ...unsupportedOptions,
]);

/** Moves the options before `deploy` or a subcommand of `app` behind it. Other command lines stay as they are. */
export function withOptionsAfterCommand(argv: readonly string[]): readonly string[] {
  const rest = [...argv];
  const options = takeOptions(rest);
  const name = rest.shift();
  if (name === 'deploy') return [name, ...options, ...rest];
  if (name !== 'app') return argv;
  options.push(...takeOptions(rest));
  return [name, ...rest.slice(0, 1), ...options, ...rest.slice(1)];
}

/** Removes the leading options from `words`, and returns them. */
function takeOptions(words: string[]): string[] {
  const options: string[] = [];
  while (words[0]?.startsWith('-')) {
    const option = words.shift()!;
    // After `logs`, -f would mean --follow.
    options.push(option === '-f' ? '--file' : option.replace(/^-f=?/, '--file='));
    if (optionsWithValue.has(option)) options.push(...words.splice(0, 1));
  }
  return options;
}
