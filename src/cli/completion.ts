/**
 * Generates a static completion script for each shell from the command table, so that pressing Tab starts no process.
 * The script finds the longest sequence of typed words that names a command or group, and offers its subcommands and
 * flags.
 */
import type { Command } from './command.ts';

export const shells = ['bash', 'zsh', 'fish'] as const;
export type Shell = (typeof shells)[number];

/** The subcommands and flags that can follow one command or group. The node for the top level has the name "". */
export interface CompletionNode {
  readonly name: string;
  /** The subcommands and their summaries. */
  readonly words: readonly (readonly [word: string, summary: string])[];
  readonly flags: Command['flags'];
}

/** Returns the completion script for `shell`. */
export function completionScript(shell: Shell, nodes: readonly CompletionNode[]): string {
  return { bash, zsh, fish }[shell](nodes);
}

const walk = (current: string, position: string, first: number): string => `  local node= next i
  for ((i = ${first}; i < ${position}; i++)); do
    next="\${node:+$node }\${${current}[i]}"
    _portolan_node "$next" || break
    node=$next
  done
  _portolan_node "$node"`;

function bash(nodes: readonly CompletionNode[]): string {
  const cases = nodes.map(({ name, words, flags }) => {
    const follow = [...words.map(([word]) => word), ...flags.map((flag) => `-${flag.name}`)];
    return `    ${quote(name)}) _portolan_words=${quote(follow.join(' '))} ;;`;
  });
  return `# bash completion for portolan: source this file.
_portolan_node() {
  case $1 in
${cases.join('\n')}
    *) return 1 ;;
  esac
}
_portolan() {
  local _portolan_words=
${walk('COMP_WORDS', 'COMP_CWORD', 1)}
  COMPREPLY=($(compgen -W "$_portolan_words" -- "\${COMP_WORDS[COMP_CWORD]}"))
}
complete -o default -F _portolan portolan
`;
}

function zsh(nodes: readonly CompletionNode[]): string {
  const item = (word: string, summary: string): string => quote(`${word.replaceAll(':', '\\:')}:${summary}`);
  const cases = nodes.map(({ name, words, flags }) => {
    const items = [
      ...words.map(([word, summary]) => item(word, summary)),
      ...flags.map((flag) => item(`-${flag.name}`, firstSentence(flag.help))),
    ];
    return `    ${quote(name)}) _portolan_items=(${items.join(' ')}) ;;`;
  });
  return `#compdef portolan
# zsh completion for portolan: source this file, or save it in a directory of $fpath as _portolan.
_portolan_node() {
  case $1 in
${cases.join('\n')}
    *) return 1 ;;
  esac
}
_portolan() {
  local -a _portolan_items
${walk('words', 'CURRENT', 2)}
  _describe -o portolan _portolan_items
  _files
}
# The default configuration of macOS does not load the completion system.
(( $+functions[compdef] )) || { autoload -Uz compinit && compinit -i; }
compdef _portolan portolan
`;
}

function fish(nodes: readonly CompletionNode[]): string {
  const lines = nodes.flatMap(({ name, words, flags }) => {
    const at = `complete -c portolan -n ${quote(`test (__portolan_node) = ${quote(name)}`)}`;
    return [
      ...words.map(([word, summary]) => `${at} -a ${quote(word)} -d ${quote(summary)}`),
      ...flags.map((flag) => `${at} ${fishOption(flag.name)} -d ${quote(firstSentence(flag.help))}`),
    ];
  });
  return `# fish completion for portolan: source this file, or put it into ~/.config/fish/completions.
function __portolan_node
  set -l node ''
  for word in (commandline -opc)[2..]
    set -l next (string trim -- "$node $word")
    contains -- $next ${nodes
      .filter(({ name }) => name !== '')
      .map(({ name }) => quote(name))
      .join(' ')}
    or break
    set node $next
  end
  echo "$node"
end
${lines.join('\n')}
`;
}

/** Fish declares an option with two dashes with `-l`, and one with a single dash with `-o`. */
function fishOption(name: string): string {
  return name.startsWith('-') ? `-l ${quote(name.slice(1))}` : `-o ${quote(name)}`;
}

function firstSentence(text: string): string {
  return /^.*?[.](?= |$)/.exec(text)?.[0].slice(0, -1) ?? text;
}

/** Quotes `text` as one shell word. This way of escaping a single quote also works in fish. */
function quote(text: string): string {
  return `'${text.replaceAll("'", `'\\''`)}'`;
}
