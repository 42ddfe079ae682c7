/** Defines the signals that end a container. */
import type { ContainerInspect } from '../../base/interfaces/index.ts';

/** The Linux signal names in the order of their numbers, starting at 1. */
const signalNames =
  'HUP INT QUIT ILL TRAP ABRT BUS FPE KILL USR1 SEGV USR2 PIPE ALRM TERM STKFLT CHLD CONT STOP TSTP TTIN TTOU URG XCPU XFSZ VTALRM PROF WINCH IO PWR SYS';
const signalNumbers: ReadonlyMap<string, number> = new Map([
  ...signalNames.split(' ').map((name, index) => [name, index + 1] as const),
  ['IOT', 6],
  ['CLD', 17],
  ['POLL', 29],
]);
const realtimeSignalMin = 34;
export const signalMax = 64;

/**
 * SIGINT, SIGKILL and SIGTERM count as a stop for every container, in addition to its configured stop signal. SIGQUIT is excluded
 * because it makes a JVM print a thread dump.
 */
export const terminatingSignals: ReadonlySet<number> = new Set([2, 9, 15]);
export const sigkill = 9;
const stopSignalDefault = 15;

/** Parses a signal such as `15`, `TERM`, `SIGTERM` or `SIGRTMIN+3`. Returns undefined for an unknown signal. */
export function signalNumber(text: string): number | undefined {
  const name = text.trim().toUpperCase().replace(/^SIG/, '');
  if (/^\d+$/.test(name)) return Number(name);
  const [, base, offset = '0'] = /^(RTMIN|RTMAX)([+-]\d+)?$/.exec(name) ?? [];
  if (base === undefined) return signalNumbers.get(name);
  return (base === 'RTMIN' ? realtimeSignalMin : signalMax) + Number(offset);
}

export const stopSignalOf = ({ Config: config }: ContainerInspect): number =>
  signalNumber(config?.StopSignal ?? '') ?? stopSignalDefault;

/** @param stopSignal The container's configured stop signal. */
export const isStopSignal = (signal: number, stopSignal = stopSignalDefault): boolean =>
  signal === stopSignal || terminatingSignals.has(signal);

/** Returns what a signal asks of a container, or undefined for one such as SIGHUP. Podman does not name the signal. */
export function requestOfSignal(name: string, stopSignal: number | undefined): 'stop' | 'kill' | undefined {
  const signal = signalNumber(name);
  if (signal === sigkill) return 'kill';
  return signal === undefined || isStopSignal(signal, stopSignal) ? 'stop' : undefined;
}
