/** Renders the agent's problems above the containers in `ps` and `top`. */
import type { AgentProblem } from '../../base/model/index.ts';
import { count, type Finding, type Known, problemHeading, wordRemedy } from '../../views/index.ts';
import { wrapText } from '../text-formatting.ts';
import type { Host } from './fetch-host.ts';
import { type Line, printable, styled } from './styled-text.ts';

/** The maximum number of problems shown. The rest are only counted, so that the containers stay visible. */
const shownProblemsMax = 3;

/** Renders each problem with its cause and remedy, followed by a blank line. */
export function problemParagraphs(problems: readonly AgentProblem[], width: number): readonly Line[] {
  const indented = (text: string): Line[] => wrapText(printable(text), width - 2).map((part) => [styled(`  ${part}`)]);
  const lines = problems
    .slice(0, shownProblemsMax)
    .flatMap((problem): Line[] => [
      [styled(`! ${problemHeading(problem)}`, problem.severity)],
      ...indented(problem.cause),
      ...indented(`Fix: ${problem.remedy}`),
    ]);
  const more = omittedText(problems);
  return lines.length === 0 ? [] : [...lines, ...(more === '' ? [] : [[styled(more)]]), []];
}

/** Renders each finding with its remedy. A command gets a line of its own, so that it can be copied. */
export function findingParagraphs(findings: readonly Finding[], width: number, known?: Known): readonly Line[] {
  const wrapped = (text: string): string[] => wrapText(printable(text), width - 2);
  return findings.flatMap((finding): Line[] => {
    const { severity, cause, isHistory } = finding;
    const [mark, style] = isHistory ? (['-', 'dim'] as const) : (['!', severity] as const);
    const { remedy, command } = wordRemedy(finding, known);
    return [
      ...wrapped(cause).map((part, index) => [styled(`${index === 0 ? mark : ' '} ${part}`, style)]),
      ...(remedy === '' ? [] : wrapped(`Fix: ${remedy}`)).map((part) => [styled(`  ${part}`)]),
      ...(command === undefined ? [] : [[styled(`    ${command}`)]]),
    ];
  });
}

/** Renders one line for each problem. The caller truncates the lines to the screen. */
export function problemSummaries(problems: readonly AgentProblem[]): readonly Line[] {
  const lines = problems
    .slice(0, shownProblemsMax)
    .map((problem): Line => [styled(`! ${problemHeading(problem)}.`, problem.severity), styled(` ${problem.cause}`)]);
  const hint = omittedText(problems) || 'Run "portolan doctor" for details and fixes.';
  return lines.length === 0 ? [] : [...lines, [styled(hint, 'dim')]];
}

/**
 * Returns one error for each container engine whose containers cannot be listed. The list is empty if the agent already
 * reports the `docker_unreachable` problem.
 */
export function unreportedEngineErrors({ problems, engineErrors }: Host): readonly string[] {
  return problems.some(({ code }) => code === 'docker_unreachable') ? [] : engineErrors;
}

function omittedText({ length }: readonly AgentProblem[]): string {
  const omitted = length - shownProblemsMax;
  return omitted > 0 ? `Run "portolan doctor" to see ${count(omitted, 'more problem')}.` : '';
}
