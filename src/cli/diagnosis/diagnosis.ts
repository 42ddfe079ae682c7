/** The result of `doctor NAME` and `doctor -cluster`, and its output. The functions are pure. */
import type { Finding, WordedRemedy } from '../../views/index.ts';
import { type Line, printable, styled } from '../host-view/index.ts';
import { tableLines } from '../text-formatting.ts';

/** Lines about a container's own state, HEALTHCHECK and log. */
type Evidence = readonly string[];

export interface Diagnosis {
  readonly verdict: string;
  /** Whether the exit code is 1. */
  readonly hasFailed: boolean;
  /** The most important finding comes first. */
  readonly findings: readonly (Finding & WordedRemedy & { readonly evidence: Evidence })[];
  /** The evidence of the containers that have no finding. It changes neither the verdict nor the exit code. */
  readonly otherEvidence?: readonly {
    readonly node: string;
    readonly container: string;
    readonly evidence: Evidence;
  }[];
  /** Tables of what was examined, by their title. */
  readonly sections: Readonly<Record<string, readonly (readonly string[])[]>>;
  /** The same facts for scripts. */
  readonly details: object;
}

/** The maximum number of findings that are printed as text. */
const shownMax = 50;

export function diagnosisJson({ verdict, findings, otherEvidence, details }: Diagnosis): object {
  const rows = findings.map(({ code, severity, node, container, services, cause, remedy, command, evidence }) => {
    return {
      code,
      severity,
      node,
      container: container ?? null,
      services,
      cause,
      remedy,
      command: command ?? null,
      evidence,
    };
  });
  return { verdict, findings: rows, otherEvidence, ...details };
}

export function diagnosisLines(diagnosis: Diagnosis): readonly Line[] {
  const { verdict, hasFailed, findings, otherEvidence = [], sections } = diagnosis;
  const omitted = findings.length - shownMax;
  return [
    [styled(verdict, hasFailed ? 'critical' : findings.some(({ isHistory }) => !isHistory) ? 'warning' : 'strong')],
    ...findings
      .slice(0, shownMax)
      .flatMap(({ severity, isStarting, isHistory, cause, remedy, command, evidence }): Line[] => [
        [styled('  '), isStarting || isHistory ? styled('-') : styled('!', severity), styled(` ${cause}`)],
        ...evidence.map((line) => [styled(`    ${line}`)]),
        ...(remedy === ''
          ? []
          : [[styled(`      fix: ${remedy}`), styled(command === undefined ? '' : ` ${command}`, 'strong')]]),
      ]),
    ...(omitted > 0 ? [[styled(`  Use -format=json to see ${omitted} more.`)]] : []),
    ...otherEvidence.flatMap(({ node, container, evidence }): Line[] => [
      [],
      [styled(`The container ${container} on ${node}`, 'strong')],
      ...evidence.map((line) => [styled(`  ${line}`)]),
    ]),
    ...Object.entries(sections).flatMap(([title, rows]): Line[] =>
      rows.length === 0 ? [] : [[], [styled(title, 'strong')], ...table(rows)],
    ),
  ];
}

function table(rows: readonly (readonly string[])[]): Line[] {
  return tableLines(rows.map((row) => row.map(printable))).map((line) => [styled(`  ${line}`)]);
}
