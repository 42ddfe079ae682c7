/** Reads the output of a command as its user would. */
import type { Role } from './application.ts';

/** Returns the warnings, the rows that say "starts empty", and the last line. All other lines are routine. */
export function noticesOf(output: string): string {
  const warnings = output.match(/\bWarning: .*(?:\n {2}.*)*/g) ?? [];
  const lines = output.trimEnd().split('\n');
  return [...warnings, ...lines.filter((line) => line.includes('starts empty')), lines.at(-1)].join('\n');
}

/** Whether a text has one of the names as a whole word. `./public/uploads` does not name `./public`. */
export function mentions(text: string, names: readonly string[]): boolean {
  return text.split(/[\s,;:"'()]+/).some((word) => names.includes(word.replace(/\.$/, '')));
}

export interface Remedy {
  /** The explanation with its indented lines. */
  readonly text: string;
  readonly roles: ReadonlyMap<string, Role>;
  readonly commands: readonly string[];
}

export function remediesOf(refusal: string): readonly Remedy[] {
  return refusal.split(/\n(?! )/).map((text) => {
    const roleLine = /x-portolan: \{ paths: .*/.exec(text)?.[0] ?? '';
    const entries = [...roleLine.matchAll(/(\.\/[^\s:"]+)"?: (data|copy)/g)];
    const roles = new Map(entries.map(([, path, role]) => [path!, role as Role]));
    return { text, roles, commands: text.match(/(?<=^ +)docker .*/gm) ?? [] };
  });
}
