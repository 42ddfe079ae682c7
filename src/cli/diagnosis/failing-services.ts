/** Summarizes the services and containers of this host that do not work, for `doctor` without a name. */
import type { HostReport } from '../../base/model/index.ts';
import {
  adviceOf,
  count,
  exitFindings,
  failingContainers,
  formatFullList,
  hasNoResult,
  type HostRow,
  shellQuote,
  sortChecks,
  type State,
  successorsIn,
} from '../../views/index.ts';
import { type Host, ownReport } from '../host-view/index.ts';

/** The maximum number of failures that are listed. `ps` shows all of them. */
const listedMax = 10;

interface Failure {
  readonly cause: string;
  readonly remedy: string;
}

interface FailingServices {
  /** A clause such as `5 services on this host are critical`, or "". */
  readonly summary: string;
  readonly failures: readonly Failure[];
}

/** @param replacements The reports of the hosts on which ECS may have replaced this host's tasks. */
export function findFailingServices(host: Host, nowMs: number, replacements: readonly HostReport[]): FailingServices {
  const rowsIn = (wanted: State): readonly HostRow[] =>
    host.view.rows.filter((row) => row.state === wanted && !isPending(row));
  const [critical, warning] = [rowsIn('critical'), rowsIn('warning')];
  const containers = containerFailures(host, nowMs, replacements);
  for (const { container } of critical) containers.delete(container?.name ?? '');
  const unregistered = rowsIn('none').filter(({ container }) => !containers.has(container?.name ?? ''));
  const counts = [
    [critical.length, 'service', 'is critical', 'are critical'],
    [containers.size, critical.length > 0 ? 'other container' : 'container', 'is failing', 'are failing'],
    [warning.length, 'service', 'has a warning', 'have a warning'],
    [unregistered.length, 'port', 'is not registered', 'are not registered'],
  ] as const;
  const clauses = counts
    .filter(([number]) => number > 0)
    .map(([number, noun, one, many], index) => {
      const subject = `${count(number, noun)}${index === 0 ? ' on this host' : ''}`;
      return `${subject} ${number === 1 ? one : many}`;
    });
  const failures = [
    ...critical.map(rowFailure),
    ...containers.values(),
    ...[...warning, ...unregistered].map(rowFailure),
  ];
  return { summary: formatFullList(clauses), failures: failures.slice(0, listedMax) };
}

/** A new check is critical until its first result. */
function isPending({ checks }: HostRow): boolean {
  const critical = checks.filter(({ Status }) => Status === 'critical');
  return critical.length > 0 && critical.every(({ Status, Output }) => hasNoResult(Status, Output));
}

const detailsRemedy = (name: string): string => `For details, run: portolan ps ${shellQuote(name)}`;

function rowFailure({ container, service, own, skipped, health, checks }: HostRow): Failure {
  const serviceName = service?.name ?? own?.Service;
  const name = container?.name ?? serviceName ?? '';
  const subject = serviceName === undefined || serviceName === name ? name : `${serviceName} in ${name}`;
  const [worst] = sortChecks(checks);
  return {
    cause: `${subject} (${health.label}): ${skipped?.reason ?? health.line}`,
    remedy: (worst && adviceOf(worst)) ?? detailsRemedy(name),
  };
}

/** Returns the failures by container name. The findings add the cause, and the containers that have been removed. */
function containerFailures(host: Host, nowMs: number, replacements: readonly HostReport[]): Map<string, Failure> {
  const report = ownReport(host);
  const hasSuccessor = successorsIn([report, ...replacements]);
  // A replacement ends a single failure, but not a series of crashes.
  const exits = report.exits.filter((exit) => exit.crashes !== undefined || !hasSuccessor(exit));
  const failures = new Map<string, Failure>();
  for (const { name } of failingContainers(report, hasSuccessor))
    failures.set(name, { cause: `The container ${name} is failing.`, remedy: detailsRemedy(name) });
  for (const { container, severity, cause, remedy, command = '' } of exitFindings(
    { ...report, exits },
    nowMs,
    hasSuccessor,
  ))
    if (severity === 'critical' || failures.has(container))
      failures.set(container, { cause, remedy: `${remedy} ${command}`.trimEnd() });
  return failures;
}
