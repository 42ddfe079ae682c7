/** Combines the catalog and the hosts' reports into the findings of one service or of the whole datacenter. */
import { groupBy } from '../../base/lib/index.ts';
import { isBroken, readServiceMeta, type ReceivedHostReport, successorsIn } from '../../base/model/index.ts';
import { healthOf, isDiscoverable, isNodeDown } from '../instance-health.ts';
import { containerFindings, repeatedCodes } from './container-findings.ts';
import { criticalFirst, type Finding } from './finding.ts';
import { healthcheckFinding, type Instance, instanceFinding, withoutRepeatedNodeChecks } from './instance-findings.ts';
import { memoryFindings } from './memory-findings.ts';
import { mixedImageFindings } from './mixed-image-findings.ts';
import { separateVolumeFindings } from './separate-volume-findings.ts';
import { sharedNameFindings } from './shared-name-findings.ts';

/**
 * Returns the findings, critical ones first. Instances on nodes that are down get none, because the caller reports each
 * such node once.
 * @param instances All instances of the services in question.
 */
export function findingsOf(
  instances: readonly Instance[],
  reports: readonly ReceivedHostReport[],
  nowMs: number,
): readonly Finding[] {
  const reportOf = new Map(reports.map((report) => [report.node, report]));
  const byService = groupBy(instances, ({ Service }) => Service.Service);
  const discoverable = instances.filter(({ Checks }) => isDiscoverable(healthOf(Checks).state));
  const available = namesOf(discoverable);
  // A container in a restart loop takes calls between its crashes, which must not excuse its own fault.
  const working = namesOf(discoverable.filter((each) => !hasBrokenContainer(each, reportOf.get(each.Node.Node))));
  const isCovered = ({ services, isDeployed }: Finding): boolean =>
    services.length > 0 && services.every((it) => (isDeployed ? working : available).has(it));

  const hasSuccessor = successorsIn(reports);
  const isReplaced = (finding: Finding): boolean => {
    const exit = reportOf.get(finding.node)?.exits.findLast(({ container }) => container === finding.container);
    if (exit === undefined || finding.isDeployed || repeatedCodes.has(finding.code)) return false;
    return isCovered(finding) && hasSuccessor(exit);
  };
  const ofContainers = reports.flatMap((report) => containerFindings(report, nowMs)).filter((it) => !isReplaced(it));

  const keyOf = ({ node, container }: Finding): string => JSON.stringify([node, container]);
  const exited = new Set(ofContainers.filter(({ code }) => !runningCodes.has(code)).map(keyOf));
  // An unused port matters only if it is the reason why the name does not resolve.
  const areAllUnused = instances.every(({ Checks }) => healthOf(Checks).isUnused);
  const ofInstances = [...byService].flatMap(([name, own]) => {
    const found = own
      .filter(({ Checks }) => !isNodeDown(Checks))
      .flatMap((instance) => instanceFinding(instance, reportOf.get(instance.Node.Node), nowMs) ?? [])
      .filter(({ finding }) => areAllUnused || finding.code !== 'port_unused');
    const mayNeedPeers = !available.has(name) && found.length > 1 && found.every((it) => it.isHealthcheck === true);
    return [
      ...found
        .filter(({ isRoutine, finding }) => !(isRoutine && available.has(name)) && !exited.has(keyOf(finding)))
        .map(({ finding }) => finding),
      ...(mayNeedPeers ? [healthcheckFinding(own[0]!.Service)] : []),
    ];
  });

  const ofNames = [
    ...sharedNameFindings(instances),
    ...separateVolumeFindings(instances),
    ...mixedImageFindings(instances, reports),
  ];
  const inLoop = new Set(ofInstances.filter(({ code }) => code === 'restart_loop').map(keyOf));
  const findings: readonly Finding[] = [
    ...ofContainers.filter((it) => it.code !== 'container_crashes_repeatedly' || !inLoop.has(keyOf(it))),
    ...ofInstances,
    ...reports.flatMap(({ status, node, containers }) =>
      status === 'alive' ? memoryFindings(node, containers, nowMs) : [],
    ),
    ...ofNames,
  ];
  const weighed = findings.map((finding): Finding =>
    isCovered(finding) ? { ...finding, severity: 'warning' } : finding,
  );
  return criticalFirst(withoutRepeatedNodeChecks(weighed));
}

const namesOf = (instances: readonly Instance[]): ReadonlySet<string> =>
  new Set(instances.map(({ Service }) => Service.Service));

function hasBrokenContainer({ Service }: Instance, report: ReceivedHostReport | undefined): boolean {
  const isOwn = (id: string): boolean => readServiceMeta(Service.Meta).container?.startsWith(id) === true;
  return (report?.deployed ?? []).some((each) => isBroken(each) && isOwn(each.id));
}

/** The findings about a container that may be running. They do not explain the checks of its instances. */
const runningCodes: ReadonlySet<Finding['code']> = new Set([
  'container_misconfigured',
  'container_not_registered',
  'container_crashes_repeatedly',
]);
