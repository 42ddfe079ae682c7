/** Makes every failure of a container's command critical for an agent that treats exit code 1 as a warning. */
import type { Variable } from '../../labels/parse.ts';

const shell = '/bin/sh';

interface WrappedCommand {
  readonly argv: readonly string[];
  /** Says that the command could not be wrapped. */
  readonly note?: string;
}

/**
 * The command keeps its own process and arguments, so a comment, `exec` or `exit` in a script cannot bypass the wrapper.
 * @param hasShell Undefined if the engine has refused to test that.
 */
export function wrapCommand(
  argv: readonly string[],
  { source, value }: Variable,
  hasShell: boolean | undefined,
): WrappedCommand {
  if (hasShell ?? argv[0] === shell)
    return { argv: [shell, '-c', `(exec ${argv.map(quoteInParts).join(' ')}) || exit 2`] };
  if (/\|\|\s*exit [2-9]$/.test(value.trimEnd())) return { argv };
  const cause =
    hasShell === false ? `the image has no ${shell}` : `Docker has not let the registrator test for ${shell}`;
  return {
    argv,
    note: `${source}: exit code 1 stays a warning, which keeps the service in DNS, because ${cause}; use a HEALTHCHECK, or a current Portolan agent`,
  };
}

/** Empty quotes divide each name, so that `pgrep -f NAME` does not find NAME in the wrapper's command line. */
function quoteInParts(word: string): string {
  return `'${word.replaceAll("'", String.raw`'\''`).replaceAll(/\b\w\B/g, "$&''")}'`;
}
