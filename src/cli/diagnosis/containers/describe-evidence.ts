/** Words the evidence of a container. The functions are pure. */
import { constants } from 'node:os';
import { redactPublishedText } from '../../../base/lib/index.ts';
import { signalOfExit } from '../../../host/containers/index.ts';
import {
  asSentence,
  count,
  type Finding,
  formatDuration,
  listFailureLines,
  shortenMiddle,
  type StatedFact,
} from '../../../views/index.ts';
import { describeMismatch, describeProxy, describeResult } from './healthcheck-evidence.ts';
import { recentMs } from './log-excerpt.ts';
import type { ContainerEvidence } from './read-evidence.ts';

/** What the finding about a container already says, so that the evidence does not repeat it. */
export interface StatedByFinding extends Partial<Pick<Finding, 'code' | 'facts'>> {
  readonly isStarting?: true | undefined;
}

export interface Wording {
  /** Whether the log and the command of the HEALTHCHECK are quoted. They can hold a secret in any form. */
  readonly showsLogs: boolean;
  readonly nowMs: number;
  readonly finding: StatedByFinding;
  /** The end of a sentence that says how to see the log. Undefined if the remedy says that. */
  readonly howToRead?: string;
  /** What the commands of its failing checks have printed, apart from its HEALTHCHECK. */
  readonly checkOutputs: readonly string[];
}

/** A finding may have shortened a line, so only this many characters at its end are compared. */
const comparedLength = 20;
/** The maximum number of further lines that are quoted from the checks. The first ones tend to have the cause. */
const checkLinesMax = 5;
/** The maximum length of such a line, in characters. */
const checkLineLengthMax = 300;

/** The signals with which a program's own fault ends it. */
const faultSignals = {
  SIGSEGV: 'a segmentation fault',
  SIGILL: 'an illegal instruction',
  SIGBUS: 'a bus error',
  SIGABRT: 'an abort',
} as const;

export function describeEvidence(evidence: ContainerEvidence, wording: Wording): readonly string[] {
  return [
    ...describeState(evidence, wording),
    ...describeHealthcheck(evidence, wording),
    ...describeCheckOutputs(evidence, wording),
    ...describeLog(evidence, wording),
  ];
}

const statesFact = ({ facts = [] }: StatedByFinding, kind: StatedFact['kind']): boolean =>
  facts.some((fact) => fact.kind === kind);

/** Returns what the finding quotes from the output of a check. */
const quotedOutputOf = ({ facts = [] }: StatedByFinding): string =>
  facts.flatMap((fact) => (fact.kind === 'check-output' ? fact.text : [])).join(' ');

function statesOutOfMemory(finding: StatedByFinding): boolean {
  const isImplied = finding.code === 'container_out_of_memory' || finding.code === 'process_out_of_memory';
  return isImplied || statesFact(finding, 'out-of-memory') || quotedOutputOf(finding).includes('out of memory');
}

export const describeMemoryKill = (finding: StatedByFinding): readonly string[] =>
  statesOutOfMemory(finding)
    ? []
    : ['The kernel has killed one of its processes for lack of memory since its last start.'];

function describeState({ state }: ContainerEvidence, { finding }: Wording): readonly string[] {
  // Docker remembers this across a restart of the agent, and for a container without services.
  if (state?.OOMKilled === true) return describeMemoryKill(finding);
  const exitCode = state?.ExitCode ?? 0;
  const fault = Object.entries(faultSignals).find(
    ([name]) => constants.signals[name as keyof typeof faultSignals] === signalOfExit(exitCode),
  );
  return fault === undefined ? [] : [`The exit code ${exitCode} stands for ${fault[1]} (${fault[0]}).`];
}

function describeHealthcheck(
  { healthcheck, mismatch }: ContainerEvidence,
  { finding, showsLogs }: Wording,
): readonly string[] {
  if (healthcheck === undefined) return [];
  const isKnown =
    healthcheck.cause !== '' && quotedOutputOf(finding).includes(healthcheck.cause.slice(-comparedLength));
  return [
    ...(isKnown ? [] : [describeResult({ ...healthcheck, isStarting: healthcheck.isStarting && !finding.isStarting })]),
    ...(mismatch === undefined || statesFact(finding, 'listeners') ? [] : [describeMismatch(mismatch)]),
    ...(healthcheck.proxiedHost === undefined ? [] : [describeProxy(healthcheck.proxiedHost)]),
    ...(showsLogs ? [`Its HEALTHCHECK runs: ${healthcheck.command}`] : []),
  ];
}

/** A warning that precedes a check's error can be its cause, such as an ignored configuration file. */
function describeCheckOutputs(
  { healthcheck }: ContainerEvidence,
  { finding, showsLogs, checkOutputs }: Wording,
): readonly string[] {
  if (!showsLogs) return [];
  const normalize = (text: string): string => text.replaceAll(/\s+/g, ' ').toLowerCase();
  const shown = normalize(`${quotedOutputOf(finding)} ${healthcheck?.cause ?? ''}`);
  const outputs = [healthcheck?.output ?? '', ...checkOutputs];
  const lines = new Set(outputs.flatMap((output) => listFailureLines(redactPublishedText(output))));
  const others = [...lines]
    .map((line) => shortenMiddle(line, checkLineLengthMax))
    .filter((line) => !shown.includes(normalize(line)));
  if (others.length === 0) return [];
  return ['Its check has also printed:', ...others.slice(0, checkLinesMax).map((line) => `  ${line}`)];
}

function describeLog(
  { log, isFailing, state }: ContainerEvidence,
  { showsLogs, nowMs, howToRead }: Wording,
): readonly string[] {
  if (state?.Status === 'created') return [];
  const isWanted = isFailing || showsLogs;
  if (typeof log === 'string') return isWanted ? [`Its log cannot be read here: ${describeReadError(log)}`] : [];
  const { errorCount, lastErrorAtMs, entries } = log;
  if (lastErrorAtMs === undefined && !isWanted) return [];
  if (entries.length === 0) return ['Its log is empty.'];
  const age = (atMs: number): string => `${formatDuration(Math.max(0, nowMs - atMs))} ago`;
  const summary =
    lastErrorAtMs === undefined
      ? `No error was recognized in the last ${isFailing ? 'hour' : formatDuration(recentMs)} of its log.`
      : `Its log has ${count(errorCount, 'recent error')}, the last one ${age(lastErrorAtMs)}.`;
  if (!showsLogs && howToRead === undefined) return [summary];
  if (!showsLogs) return [`${summary} To read ${errorCount === 0 ? 'its last lines' : 'the log'}, ${howToRead}`];
  const hasOlderError = errorCount === 0 && entries.some(({ isError }) => isError);
  const heading =
    errorCount > 0 ? 'Errors and last lines' : `${hasOlderError ? 'An older one and its' : 'Its'} last lines`;
  const width = Math.max(...entries.map(({ atMs }) => age(atMs).length));
  return [`${summary} ${heading}:`, ...entries.map(({ atMs, text }) => `  ${age(atMs).padStart(width)}  ${text}`)];
}

/** Keeps the first sentence of an engine's error. The advice in the rest concerns the agent. */
function describeReadError(message: string): string {
  return asSentence(message.split(/\. (?=[A-Z])/)[0]!.trim());
}
