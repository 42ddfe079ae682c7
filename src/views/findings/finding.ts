/** A finding explains a failure anywhere in the datacenter, and says what to do next. */
import type { ContainerExit, ReceivedHostReport } from '../../base/model/index.ts';
import { formatDuration, formatList } from '../format.ts';
import { type DisplayedProblem, problemHeading } from '../problem-text.ts';
import type { FindingCode } from './finding-codes.ts';
import type { Remedy } from './remedy.ts';

/** A fact that the cause of a finding states, and that the evidence below it should not repeat. */
export type StatedFact =
  | { readonly kind: 'out-of-memory' | 'listeners' }
  /** `text` is the quoted part of the output. */
  | { readonly kind: 'check-output'; readonly text: string };

export interface Finding extends Remedy {
  /** Identifies the kind of failure for scripts, such as `container_crashed`. */
  readonly code: FindingCode;
  /** `warning` means that calls still reach another instance. */
  readonly severity: 'critical' | 'warning';
  /** The node, or "" if the finding concerns none. */
  readonly node: string;
  readonly container?: string;
  /** The names of the affected services. */
  readonly services: readonly string[];
  readonly cause: string;
  /** The facts in `cause` that its code does not imply. */
  readonly facts?: readonly StatedFact[] | undefined;
  /** Set if the container is expected to run until it is removed, whatever other containers its service has. */
  readonly isDeployed?: true;
  /** Set if the instance gets no calls only because its container is starting. */
  readonly isStarting?: true;
  /** Set if a check without a service fails. Its cause is the same for all instances of the node. */
  readonly isOfNode?: true;
  /** Set if the failure is over, because the container has kept running since or has been replaced. */
  readonly isHistory?: true;
  /** Set for the failed check of a container that the agent's label selector excludes. Only `doctor` reports it. */
  readonly isOutsideSelector?: true;
}

/** A finding about a container. */
export interface ContainerFinding extends Finding {
  readonly container: string;
  /** A few words that follow the container's name in a list, such as `ran out of memory`. */
  readonly label: string;
}

/** Sorts the critical findings before the warnings, and those about earlier failures last. */
export function criticalFirst<F extends Finding>(findings: readonly F[]): readonly F[] {
  const rankOf = ({ severity, isHistory }: Finding): number => (isHistory ? 2 : Number(severity === 'warning'));
  return findings.toSorted((a, b) => rankOf(a) - rankOf(b));
}

export function problemFinding(problem: DisplayedProblem, node: string): Finding {
  const { code, severity, cause, remedy } = problem;
  return { code, severity, node, services: [], cause: `${problemHeading(problem)}. ${cause}`, remedy };
}

export const ago = (atMs: number, nowMs: number): string => `${formatDuration(nowMs - atMs)} ago`;

export function describeReportAge({ status, ageMs }: Pick<ReceivedHostReport, 'status' | 'ageMs'>): string {
  return `${status === 'alive' ? 'reported' : 'last reported'} ${formatDuration(ageMs)} ago`;
}

export function describeLastExit(
  { cause, at, exitCode }: Pick<ContainerExit, 'cause' | 'at' | 'exitCode'>,
  nowMs: number,
): string {
  return `It last ${cause === 'out-of-memory' ? 'ran out of memory' : 'exited'} ${ago(at, nowMs)}, with exit code ${exitCode}.`;
}

/** Returns the facts that {@link describeLastExit} states. */
export const factsOfLastExit = (exit: Pick<ContainerExit, 'cause'> | undefined): Pick<Finding, 'facts'> =>
  exit?.cause === 'out-of-memory' ? { facts: [{ kind: 'out-of-memory' }] } : {};

/** Names a container and its host, and its services unless they have the container's name. */
export function subjectOf(node: string, container: string, services: readonly string[]): string {
  const owner = services.every((name) => name === container) ? '' : ` of ${formatList(services)}`;
  return `The container ${container}${owner} on ${node}`;
}
