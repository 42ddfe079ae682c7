/** A remedy consists of fields, so that a view can omit what its evidence contradicts or already shows. */
import { commandLine } from '../../base/lib/index.ts';

/** What a command prints that a view may have printed itself. */
type Topic = 'log' | 'healthcheck' | 'registration';

export interface Step {
  /** The words that introduce the command, without a colon. */
  readonly intro: string;
  readonly command: string;
  readonly shows?: Topic;
}

/** A finding has none of these fields if no remedy is known. */
export interface Remedy {
  /** What to change, in full sentences. */
  readonly remedy?: string | undefined;
  /** Advice for a likely cause. Errors in the container's log are better evidence, so it is then omitted. */
  readonly guess?: string | undefined;
  /** Set if the guess explains why a server has ended with exit code 0. A view that knows its command can add to it. */
  readonly guessKind?: 'early-exit' | undefined;
  readonly step?: Step | undefined;
}

/** What the reader of a finding already knows. */
export interface Known {
  /** The topics that the view prints itself, or that are empty. */
  readonly topics?: readonly Topic[];
  readonly hasLoggedErrors?: boolean;
}

export interface WordedRemedy {
  /** It ends with a colon if there is a command, and is "" if there is nothing to advise. */
  readonly remedy: string;
  readonly command: string | undefined;
}

export function wordRemedy({ remedy, guess, step }: Remedy, known: Known = {}): WordedRemedy {
  const { topics = [], hasLoggedErrors = false } = known;
  const next = step?.shows !== undefined && topics.includes(step.shows) ? undefined : step;
  const sentences = [remedy, hasLoggedErrors ? undefined : guess, next && `${next.intro}:`];
  return { remedy: sentences.filter(Boolean).join(' '), command: next?.command };
}

/** Joins a remedy and its command, for a view that prints them in one line. */
export const remedyLine = ({ remedy, command }: WordedRemedy): string =>
  command === undefined ? remedy : `${remedy} ${command}`;

export const logsCommand = (container: string, lines = 50): string =>
  commandLine('docker logs', { '--tail': lines }, [container]);

export const logStep = (intro: string, container: string): Step => ({
  intro,
  command: logsCommand(container),
  shows: 'log',
});

export const startStep = (intro: string, container: string): Step => ({
  intro,
  command: commandLine('docker start', {}, [container]),
});

export const registrationStep = (name: string, intro = 'For details, run'): Step => ({
  intro,
  command: commandLine('portolan ps', {}, [name]),
  shows: 'registration',
});

export const earlyExitGuess: Remedy = {
  guess:
    'A container ends when its main process ends, so a server must stay in the foreground and not run as a daemon.',
  guessKind: 'early-exit',
};

/** @param port The port inside the container. */
export function closedPortRemedy(port: number, state: 'unused' | 'failing'): string {
  const ignore =
    state === 'unused'
      ? `If it is not meant for callers, nothing needs to change; SERVICE_${port}_IGNORE=true removes its service.`
      : 'If the container is a worker, set SERVICE_IGNORE=true.';
  return `Make the program listen on 0.0.0.0:${port}, or correct the port in the labels or the published ports. If the port works without a listener, set the label SERVICE_${port}_CHECK_TCP=false. ${ignore}`;
}
