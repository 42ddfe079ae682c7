/** Counts the states on a host, and words them. A failing container counts once, however many ports it has. */
import { countHealth } from './availability.ts';
import { describeFailing } from './failing-containers.ts';
import { count, formatFullList } from './format.ts';
import type { State } from './health-states.ts';
import type { HostRow, HostView } from './host-rows.ts';

/** Returns the rows that do not belong to a failing container. */
export function rowsOfOthers({ rows, failing }: HostView): readonly HostRow[] {
  const failingIds = new Set<string | undefined>(failing.map(({ id }) => id));
  return rows.filter(({ container }) => !failingIds.has(container?.id));
}

/** Counts the containers that have a warning. */
export function countMisconfigured({ rows, excluded }: HostView): number {
  return [...rows, ...excluded].filter(({ warnings = [] }) => warnings.length > 0).length;
}

/** Counts the rows of {@link rowsOfOthers} by their state. */
export function countStates(view: HostView): Readonly<Record<State | 'starting' | 'unused', number>> {
  const healths = rowsOfOthers(view).map(({ health }) => health);
  const counts = countHealth(healths.filter(({ isStarting }) => !isStarting));
  return { ...counts, stopping: counts.stopping - counts.unused, starting: healths.length - counts.all };
}

const clause = (number: number, one: string, many: string): readonly string[] =>
  number > 0 ? [count(number, one, many)] : [];

function problemClausesOf(view: HostView): readonly string[] {
  const { critical, warning, none } = countStates(view);
  const { failing } = view;
  const other = failing.length > 0 ? 'other ' : '';
  return [
    ...(failing.length > 0 ? [describeFailing(failing)] : []),
    ...clause(critical, `${other}instance is critical`, `${other}instances are critical`),
    ...clause(warning, 'instance has a warning', 'instances have a warning'),
    ...clause(none, 'port is not registered', 'ports are not registered'),
    ...clause(countMisconfigured(view), 'container is misconfigured', 'containers are misconfigured'),
  ];
}

/** Returns the clause with which the summary begins and its state, if something is critical or has a warning. */
export function leadingProblemOf(view: HostView): { readonly text: string; readonly state: State } | undefined {
  const { critical, warning } = countStates(view);
  const isCritical = critical + view.failing.length > 0;
  if (!isCritical && warning === 0) return undefined;
  return { text: problemClausesOf(view)[0]!, state: isCritical ? 'critical' : 'warning' };
}

/**
 * Summarizes the host's health in a few sentences.
 * @param isEngineDown Whether the containers cannot be listed. An empty list then proves nothing.
 */
export function summarizeHost(view: HostView, isRegistering: boolean, isEngineDown = false): string {
  const { starting, stopping, unused, passing, unchecked } = countStates(view);
  const { rows, failing, hasFindings } = view;
  if (rows.length === 0 && failing.length === 0) {
    if (isEngineDown) return 'The containers are unknown.';
    if (!isRegistering) return 'No services are registered on this host yet.';
    return ['No container publishes a port yet.', ...problemClausesOf(view).map((text) => `${text}.`)].join(' ');
  }
  const problems = problemClausesOf(view);
  if (problems.length === 0 && !hasFindings && !isEngineDown && passing === rows.length && passing > 1)
    return `All ${passing} instances are passing.`;
  const healthy = [
    ...clause(passing, 'instance is passing', 'instances are passing'),
    ...(passing > 0
      ? clause(unchecked, 'has no check', 'have no check')
      : clause(unchecked, 'instance has no check', 'instances have no check')),
  ];
  const intended = [
    ...clause(starting, 'instance is starting', 'instances are starting'),
    ...clause(stopping, 'instance is in maintenance', 'instances are in maintenance'),
    ...clause(unused, 'instance has an unused port', 'instances have an unused port'),
  ];
  return [problems, healthy, intended]
    .flatMap((clauses) => (clauses.length === 0 ? [] : `${formatFullList(clauses)}.`))
    .join(' ');
}
