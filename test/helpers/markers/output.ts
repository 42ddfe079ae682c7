/** Reads the output of a command as its user would. */
import type { Role } from './application.ts';

export const warningsOf = (output: string): readonly string[] => output.match(/\bWarning: .*(?:\n {2}.*)*/g) ?? [];

/** Returns the warnings, the rows that say that a place is new, and the final summary. All other lines are routine. */
export function noticesOf(output: string): string {
  const lines = output.trimEnd().split('\n');
  const newPlaces = lines.filter((line) => /starts empty|starts with the files that Git tracks/.test(line));
  return [...warningsOf(output), ...newPlaces, lines.at(-1)].join('\n');
}

/** Whether a text has one of the names as a whole word. `./public/uploads` does not name `./public`. */
export function mentions(text: string, names: readonly string[]): boolean {
  return text.split(/[\s,;:"'()]+/).some((word) => names.includes(word.replace(/\.$/, '')));
}

/** Returns the warnings about a confirmed change of a mount whose place the refusal has named neither on its host nor as a relative path. */
export function unannouncedWarningsOf(output: string, refusal: string): readonly string[] {
  return warningsOf(output).filter((warning) => {
    if (!warning.startsWith('Warning: Allowed by --confirm-volumes')) return false;
    const [, path, place] =
      /^[^\n]*? keeps \S+ (?:\((\S+)\) )?in (?:the anonymous volume )?(\S+), /.exec(warning) ?? [];
    // Any other confirmed effect must have been in the refusal with the same first sentence.
    if (place === undefined) return !refusal.includes(/: Allowed by [^:]+: (.*?)(?:\. |$)/m.exec(warning)![1]!);
    // The data of a relative path is in a directory whose path ends with that one.
    const paths = refusal.match(/(?<= \.)\/[^\s:,]*[^\s:,.]/g) ?? [];
    return !mentions(refusal, [place, path ?? place]) && !paths.some((each) => place.endsWith(each));
  });
}

/** Returns the services for which a refusal mentions the option, or else all that it names. */
export function refusedServicesOf(refusal: string, services: readonly string[]): readonly string[] {
  const advised: readonly string[] = refusal.match(/(?<=--confirm-volumes=)\S+|(?<=If )\S+(?= does not need)/g) ?? [];
  return services.filter((name) => (advised.length > 0 ? advised.includes(name) : mentions(refusal, [name])));
}

/** Returns the service whose mount a remedy concerns, unless it concerns a path of the whole project. */
export const serviceOf = (remedy: string): string | undefined => /^(\S+) on \S+ keeps /.exec(remedy)?.[1];

/** Returns the words that name the mount whose data a remedy transfers. The rest of its text names the destination. */
export const mountOf = (remedy: string): string => /^\S+ on \S+ keeps ([^,]+),/.exec(remedy)?.[1] ?? remedy;

export interface Remedy {
  /** The explanation with its indented lines. */
  readonly text: string;
  readonly roles: ReadonlyMap<string, Role>;
  readonly commands: readonly string[];
  /** A place that the user should rename if it is outdated, so that the next refusal has a command. */
  readonly outdated: { readonly host: string; readonly path: string } | undefined;
}

export function remediesOf(refusal: string): readonly Remedy[] {
  return refusal.split(/\n(?! )/).map((text) => {
    const roleLine = /x-portolan: \{ paths: .*/.exec(text)?.[0] ?? '';
    const entries = [...roleLine.matchAll(/(\.\/[^\s:"]+)"?: (data|copy)/g)];
    const roles = new Map(entries.map(([, path, role]) => [path!, role as Role]));
    const [, path, host = ''] = /is outdated(?: instead)?, rename (\S+) on (\S+)\. /.exec(text) ?? [];
    return { text, roles, commands: commandsOf(text), outdated: path === undefined ? undefined : { host, path } };
  });
}

/** Returns the indented commands of a text. A line that ends with a backslash continues on the next one. */
export function commandsOf(text: string): readonly string[] {
  return text.match(/(?<=^ +)(?<!\\\n +)docker (?:.*\\\n)*.*/gm) ?? [];
}
