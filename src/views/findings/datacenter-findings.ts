/** Selects the findings of an overview. Unlike the diagnosis of one name, it omits unused ports and what a release causes. */
import { groupBy } from '../../base/lib/index.ts';
import {
  type DeployedContainer,
  deployedNameOf,
  readServiceMeta,
  type ReceivedHostReport,
} from '../../base/model/index.ts';
import { deployedServicesOf } from '../applications/deployed-services.ts';
import { formatList } from '../format.ts';
import { healthOf, isDiscoverable } from '../instance-health.ts';
import { criticalFirst, type Finding } from './finding.ts';
import { findingsOf } from './findings.ts';
import type { Instance } from './instance-findings.ts';

export function datacenterFindings(
  instances: readonly Instance[],
  reports: readonly ReceivedHostReport[],
  nowMs: number,
): readonly Finding[] {
  const deployedOn = new Map(reports.map(({ node, deployed }) => [node, deployed]));
  const judged = instances.filter((instance) => !isHeldByRelease(instance, deployedOn.get(instance.Node.Node) ?? []));
  const found = findingsOf(judged, reports, nowMs).filter(({ code }) => code !== 'port_unused');
  return criticalFirst([...departedHostFindings(reports), ...found]);
}

/** A container that the report lacks is new, or is the one-off container that tries a new version. */
function isHeldByRelease({ Service, Checks }: Instance, deployed: readonly DeployedContainer[]): boolean {
  if (isDiscoverable(healthOf(Checks).state)) return false;
  const { container = '', project } = readServiceMeta(Service.Meta);
  const own = deployed.find(({ id }) => container.startsWith(id));
  return (own ? [own] : deployed).some((each) => each.isReleasing && each.project === project);
}

/** An agent leaves when its host shuts down, and the catalog then has no trace of its services. */
function departedHostFindings(reports: readonly ReceivedHostReport[]): readonly Finding[] {
  const lost = deployedServicesOf(reports)
    .flatMap(({ replicas }) => replicas)
    .filter(({ report, state }) => report.status === 'left' && state === 'critical');
  return [...groupBy(lost, ({ report }) => report.node)].map(([node, own]) => {
    const services = [...new Set(own.map(({ container }) => deployedNameOf(container)))];
    return {
      code: 'node_left',
      severity: 'critical',
      node,
      services,
      cause: `The agent on ${node} has left the cluster, and no other host runs ${formatList(services)}.`,
      remedy: `Start ${node} and its agent, or deploy these services to another host.`,
    };
  });
}
