/** Builds the rows of the service list from the catalog summary and the failing checks. */
import { groupBy } from '../base/lib/index.ts';
import type { ReceivedHostReport, ServiceSummary } from '../base/model/index.ts';
import {
  type Availability,
  availabilityNames,
  availabilityOf,
  degradedByCalls,
  failedCallsText,
} from './availability.ts';
import type { FailingChecks, FailingInstance } from './failing-checks.ts';
import { containerFindings } from './findings/container-findings.ts';
import type { ContainerFinding } from './findings/finding.ts';
import { count, formatList } from './format.ts';
import { bySeverity, isHealthy, type State } from './health-states.ts';
import { healthOf, isNodeDown, shownStateOf, sortedStateOf } from './instance-health.ts';

export interface ServiceRow extends Availability {
  readonly name: string;
  readonly tags: readonly string[];
  readonly instances: number;
  /** Where the service runs, such as `6 on 3 nodes`. */
  readonly placement: string;
  /** The cause of the worst failure, or "". */
  readonly line: string;
  /** Set if the service has no healthy instance only because its containers are starting. */
  readonly isStarting?: true;
}

/**
 * Returns the rows with problems first.
 * @param reports They add the services that have no instance because a container has failed or is not registered.
 * @param withFailedCalls The services to which calls from the agent's host fail.
 */
export function serviceRows(
  services: readonly ServiceSummary[],
  failing: FailingChecks,
  reports: readonly ReceivedHostReport[] = [],
  withFailedCalls: readonly string[] = [],
): readonly ServiceRow[] {
  const byService = groupBy(failing.instances, ({ service }) => service);
  const rows = services.map((service): ServiceRow => {
    const { Name, Tags, Nodes, Instances, Critical, Warning, Unchecked } = service;
    const failures = byService.get(Name) ?? [];
    // The summary counts instances in maintenance mode or with an unused port as critical. It can be older or newer than the checks.
    const stopping = Math.min(Critical, failures.filter(({ state }) => state === 'stopping').length);
    const critical = Critical - stopping;
    const unused = Math.min(stopping, failures.filter(({ isUnused }) => isUnused).length);
    const availability = availabilityOf({
      all: Instances,
      critical,
      warning: Warning,
      stopping,
      unchecked: Unchecked,
      unused,
    });
    const worstState = critical > 0 ? 'critical' : Warning > 0 ? 'warning' : 'stopping';
    const candidates = failures.filter(({ state }) => state === worstState);
    const worst = candidates.find(({ isStarting }) => !isStarting) ?? candidates[0];
    // If none of the service's own checks explains its state, the cause is a node check.
    const line = worst === undefined ? describeFailingNodes(service, failing) : describeFailure(worst);
    const isStarting = worst?.isStarting === true && candidates.length >= critical && availability.state === 'critical';
    const degraded = degradedByCalls(Name, availability, withFailedCalls);
    return {
      ...(degraded ?? availability),
      ...(isStarting && !degraded && { label: worst.label, isStarting }),
      name: Name,
      tags: Tags,
      instances: Instances,
      placement: `${Instances.toLocaleString('en')} on ${count(Nodes, 'node')}`,
      line: degraded ? failedCallsText : isHealthy(availability.state) ? '' : line,
    };
  });
  const rankOf = (row: ServiceRow): State => sortedStateOf({ ...row, state: shownStateOf(row) });
  return [...missingServiceRows(services, reports), ...rows].sort((a, b) => bySeverity(rankOf(a), rankOf(b)));
}

function describeFailure({ node, label, line, isStarting, awaitsHealthcheck }: FailingInstance): string {
  // The probes of a start period are expected to fail.
  return `${node}: ${isStarting && awaitsHealthcheck ? 'its HEALTHCHECK has not passed yet' : line || label}`;
}

function describeFailingNodes(
  { FailingNodes = [], FailingNodeCount }: ServiceSummary,
  { ofNodes }: FailingChecks,
): string {
  const [first] = FailingNodes;
  if (first === undefined) return '';
  const checks = ofNodes.get(first) ?? [];
  const { state, line } = healthOf(checks);
  const isOfCheck = FailingNodes.length === 1 && !isNodeDown(checks) && (state === 'critical' || state === 'warning');
  return isOfCheck ? `${first}: ${line}` : `Failing nodes: ${formatList(FailingNodes, FailingNodeCount)}`;
}

function missingServiceRows(services: readonly ServiceSummary[], reports: readonly ReceivedHostReport[]): ServiceRow[] {
  const registered = new Set(services.map(({ Name }) => Name.toLowerCase()));
  const missing = new Map<string, ContainerFinding>();
  for (const finding of reports.flatMap((report) => containerFindings(report, 0))) {
    if (finding.isDeployed && finding.severity === 'warning') continue;
    for (const name of finding.services) if (!registered.has(name.toLowerCase())) missing.set(name, finding);
  }
  return [...missing].map(([name, { node, container, label }]) => ({
    state: 'critical',
    label: availabilityNames.critical,
    detail: '',
    name,
    tags: [],
    instances: 0,
    placement: 'no instances',
    line: `${node}: ${container} ${label}`,
  }));
}
