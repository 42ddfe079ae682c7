/** The banner above every page that lists the agent's current problems. */
import type { JSX } from 'preact';
import { useEffect } from 'preact/hooks';
import type { ProblemsView } from '../../http/index.ts';
import { type DisplayedProblem, leaderlessProblem, problemHeading } from '../../views/index.ts';
import { reportLeaderless, useLive } from '../data/live-query.ts';

/** The maximum number of problems shown. The rest are collapsed, so that the page stays visible. */
const shownProblemsMax = 3;

export function ProblemBanner(): JSX.Element | null {
  const { data, error } = useLive<ProblemsView>('/v1/agent/problems');
  // If the problem list cannot be read, for example without the agent:read permission, the page checks whether a leader
  // exists. The banner can then still warn that the data may be outdated.
  const leader = useLive<string>(error === undefined ? undefined : '/v1/status/leader');
  // The agent tells the cause without a token to a browser on its own host, which includes an SSH tunnel.
  const causes = useLive<ProblemsView>(leader.data === '' ? '/v1/agent/connectivity' : undefined).data?.problems ?? [];
  const problems = data?.problems ?? (leader.data === '' && causes.length === 0 ? [leaderlessProblem] : causes);
  const isLeaderless = leader.data === '' || problems.some(({ code }) => code === leaderlessProblem.code);
  useEffect(() => reportLeaderless(isLeaderless), [isLeaderless]);
  if (problems.length === 0) return null;
  const more = problems.slice(shownProblemsMax);
  return (
    <section class="problems" aria-label="Agent problems" tabIndex={0}>
      {problems.slice(0, shownProblemsMax).map((problem) => (
        <Problem key={problemHeading(problem)} problem={problem} />
      ))}
      {more.length > 0 && (
        <details>
          <summary>Show {more.length} more</summary>
          {more.map((problem) => (
            <Problem key={problemHeading(problem)} problem={problem} />
          ))}
        </details>
      )}
    </section>
  );
}

/**
 * Shows one problem. Only its heading is announced to screen readers, because the text of the cause changes often and
 * each change would be announced again.
 */
function Problem({ problem }: { readonly problem: DisplayedProblem }): JSX.Element {
  return (
    <div class={`problem problem-${problem.severity}`}>
      <p>
        <b role="alert">{problemHeading(problem)}.</b> {problem.cause}
      </p>
      <p class="muted">{problem.remedy}</p>
    </div>
  );
}
