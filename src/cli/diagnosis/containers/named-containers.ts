/** Finds the containers that a user means by a name from `docker ps` or from a Compose file. */
import type { AgentClient } from '../../../api-client/index.ts';
import { mayBelongTo, readServiceMeta, type ReceivedHostReport } from '../../../base/model/index.ts';
import type { ContainerExplanation } from '../../../host/registrator/index.ts';
import { fetchName, listServiceNames } from '../../cluster-view/index.ts';
import { type Host, ownReport, replicasOf } from '../../host-view/index.ts';

export interface NamedContainer {
  readonly container: ContainerExplanation;
  /** The report of its host. That of this host is complete. */
  readonly report: ReceivedHostReport;
}

/**
 * Returns nothing if the name is that of a service, whose calls are followed instead. This host's containers come before
 * those of other hosts, and a container's own name comes before the name of a Compose service.
 */
export async function findNamedContainers(
  agent: AgentClient,
  host: Host,
  name: string,
): Promise<readonly NamedContainer[]> {
  // A virtual name covers the services `NAME-PORT` too.
  const isService = (service: string): boolean =>
    host.virtualAddresses === undefined ? isSame(name, service) : mayBelongTo(name, service);
  if (host.view.rows.some(({ service }) => isService(service?.name ?? ''))) return [];

  const localReport = ownReport(host);
  const local = containersOf(localReport);
  const catalog = await listServiceNames(agent);
  if (catalog?.some(isService) === true) return [];
  const cluster = catalog && (await fetchName(agent, name, { localReport }).catch(() => undefined));
  const remote = (cluster?.reports ?? []).filter(({ node }) => node !== host.name).flatMap(containersOf);

  const hasName = ({ container }: NamedContainer): boolean => container.name === name || name.startsWith(container.id);
  const all = [...local, ...remote];
  const replicas = replicasOf(name, local, all);
  const hasLocalReplica = replicas.some(({ report }) => report === localReport);
  const choices = [local.filter(hasName), hasLocalReplica ? replicas : [], remote.filter(hasName), replicas];
  const named = choices.find(({ length }) => length > 0) ?? [];

  // The test of a short name covers more than that of its service, because it is made from the project's network.
  // It can end at this host's replica, however, and would then omit one that has no service.
  const metas = (cluster?.instances ?? []).map(({ Service }) => readServiceMeta(Service.Meta));
  const hasShortName = ({ container }: NamedContainer): boolean =>
    container.services.length > 0 &&
    metas.some(({ project, shortName }) => isSame(name, shortName) && isSame(container.compose?.project, project));
  if (named === replicas && host.virtualAddresses !== undefined && named.every(hasShortName)) return [];
  return isClaimedByOthers(isService, named, [localReport, ...(cluster?.reports ?? [])]) ? [] : named;
}

const isSame = (a: string | undefined, b: string | undefined): boolean =>
  a !== undefined && a.toLowerCase() === b?.toLowerCase();

const containersOf = (report: ReceivedHostReport): readonly NamedContainer[] =>
  report.containers.filter(({ state }) => state !== 'removed').map((container) => ({ container, report }));

/** A service has left the catalog when its last container has ended, but its name still stands for it. */
function isClaimedByOthers(
  isService: (service: string) => boolean,
  named: readonly NamedContainer[],
  reports: readonly ReceivedHostReport[],
): boolean {
  const ids = new Set(named.map(({ container }) => container.id));
  // The exit of a replaced container is kept for an hour.
  return reports.some(({ exits }) =>
    exits.some(({ id, services, isRemoved, hasRestarted }) => {
      return !ids.has(id) && !isRemoved && !hasRestarted && services.some(isService);
    }),
  );
}
