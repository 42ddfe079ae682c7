/** Builds the list of the first page: one row for each service of each application, and then the other services. */
import { groupBy } from '../../base/lib/index.ts';
import type { ReceivedHostReport } from '../../base/model/index.ts';
import { type Availability, availabilityOf, countHealth } from '../availability.ts';
import { shortImage } from '../format.ts';
import { bySeverity, isHealthy } from '../health-states.ts';
import { sortedStateOf } from '../instance-health.ts';
import type { ServiceRow } from '../service-rows.ts';
import { describeImage } from './application-row.ts';
import { type DeployedService, deployedServicesOf, type Replica } from './deployed-services.ts';
import { describeHosts, withPlacement } from './placement.ts';

export interface OverviewRow extends ServiceRow {
  /** Undefined for a service that was not deployed. */
  readonly deployed?: DeployedService & {
    /** Its services in the catalog, of which each port has one. */
    readonly catalogNames: readonly string[];
  };
  /** Several images mean that its containers run different versions. */
  readonly images: readonly string[];
}

/** Returns the rows of each application together. Those with a problem come first, and then those with mixed versions. */
export function overviewRows(
  catalog: readonly ServiceRow[],
  reports: readonly ReceivedHostReport[],
): readonly OverviewRow[] {
  const byName = new Map(catalog.map((row) => [row.name, row]));
  const ofApplications = deployedServicesOf(reports)
    .toSorted((a, b) => a.project.localeCompare(b.project, 'en') || a.service.localeCompare(b.service, 'en'))
    .map((service) => {
      const names = new Set([...service.replicas.flatMap(({ container }) => container.registeredAs), service.name]);
      return rowOf(
        service,
        [...names].flatMap((name) => byName.get(name) ?? []),
      );
    });
  const covered = new Set(ofApplications.flatMap(({ deployed }) => [deployed.name, ...deployed.catalogNames]));
  // The ports of a container that has exited are known only from that exit.
  const formerNames = new Set(
    reports.flatMap(({ exits, deployed = [] }) =>
      exits.filter((exit) => deployed.some(({ id }) => id === exit.id)).flatMap(({ services }) => services),
    ),
  );
  const others = catalog.filter(
    ({ name, instances }) => !covered.has(name) && (instances > 0 || !formerNames.has(name)),
  );
  const rows: readonly OverviewRow[] = [...ofApplications, ...withPlacement(others, reports)];
  return [...groupBy(rows, ({ deployed }) => deployed?.project ?? '').values()]
    .map((group) => group.toSorted(byState))
    .sort((a, b) => byState(a[0]!, b[0]!) || Number(b.some(isMixed)) - Number(a.some(isMixed)))
    .flat();
}

const byState = (a: ServiceRow, b: ServiceRow): number => bySeverity(sortedStateOf(a), sortedStateOf(b));

const isMixed = ({ deployed, images }: OverviewRow): boolean => deployed !== undefined && images.length > 1;

function rowOf(
  service: DeployedService,
  found: readonly ServiceRow[],
): OverviewRow & Required<Pick<OverviewRow, 'deployed'>> {
  const { name, replicas } = service;
  const ports = found.filter(({ instances }) => instances > 0);
  const { state, label, detail, line, isStarting, isStopped } = healthOf(replicas, ports);
  return {
    state,
    label,
    detail,
    line,
    ...(isStarting && { isStarting }),
    ...(isStopped && { isStopped }),
    name: ports.length === 1 ? ports[0]!.name : name,
    tags: [...new Set(ports.flatMap(({ tags }) => tags))],
    instances: replicas.length,
    placement: describeHosts(replicas.map(({ report }) => report.node)),
    deployed: { ...service, catalogNames: ports.map((port) => port.name) },
    images: imagesOf(replicas),
  };
}

/** The catalog knows the output of checks, failed calls, and the instances on hosts that send no report. */
function healthOf(
  replicas: readonly Replica[],
  ports: readonly ServiceRow[],
): Availability & Pick<ServiceRow, 'line' | 'isStarting'> {
  const own = availabilityOfReplicas(replicas);
  const [failed] = replicas.filter(({ problem }) => problem !== '').sort((a, b) => bySeverity(a.state, b.state));
  const [worstPort] = ports.filter(({ state, isUnused }) => !isHealthy(state) && !isUnused).sort(byState);
  if (failed !== undefined) {
    const ofCheck = failed.container.fault === 'check-failing' ? worstPort?.line : undefined;
    return { ...own, line: ofCheck || `${failed.report.node}: ${failed.container.name} ${failed.problem}` };
  }
  if (replicas.some(({ container }) => container.isReleasing)) return { ...own, line: 'A release is in progress' };
  return worstPort ?? ports.find(({ state }) => state === 'passing') ?? { ...own, line: '' };
}

function availabilityOfReplicas(replicas: readonly Replica[]): Availability {
  const counts = countHealth(replicas);
  if (counts.warning === counts.all) return { state: 'warning', label: 'stopped', detail: '', isStopped: true };
  if (replicas.every(({ row }) => row.state === 'completed'))
    return { state: 'passing', label: 'completed', detail: '' };
  // Unlike an instance whose check has a warning, a stopped container serves no calls.
  return availabilityOf({ ...counts, critical: counts.critical + counts.warning, warning: 0 });
}

/** IDs are shown only where the names do not tell the images apart, as after a tag has moved. */
function imagesOf(replicas: readonly Replica[]): readonly string[] {
  return [...groupBy(replicas, ({ row }) => row.image)].flatMap(([image, own]) => {
    const described = [...new Set(own.map(({ row }) => shortImage(describeImage(row))))];
    return described.length > 1 || image.startsWith('sha256:') ? described : shortImage(image);
  });
}
