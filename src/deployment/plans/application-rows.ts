/** Describes where each service of an application runs, and where it should run but does not. */
import { containerStateOf } from '../../host/containers/index.ts';
import { type ApplicationRow, applicationRowOf, faultLabelOf } from '../../views/index.ts';
import {
  isListed,
  isNamedHost,
  rankOf,
  type ServiceOnHost,
  onEachHost,
} from '../decisions/placement/service-on-host.ts';
import { namesIn } from '../input/block.ts';
import type { Container } from '../input/hosts.ts';
import { shortIdOf } from '../input/images.ts';
import { containersOfService } from '../input/lookups.ts';
import type { Service } from '../input/project.ts';
import type { Situation } from '../input/situation.ts';
import { isSameHost } from '../input/unknown-hosts.ts';

export function rowsOf(situation: Situation, service: Service): readonly ApplicationRow[] {
  const onHosts = onEachHost(situation, service).toSorted((a, b) => rankOf(a) - rankOf(b));
  const existing = onHosts.flatMap((serviceOnHost) =>
    containersOfService(serviceOnHost.host, service).map((container) =>
      containerRow(situation, serviceOnHost, container),
    ),
  );
  return [...existing, ...absentRows(situation, service, onHosts)];
}

function absentRows(
  { unknownHosts }: Situation,
  service: Service,
  onHosts: readonly ServiceOnHost[],
): readonly ApplicationRow[] {
  const row = (host: string | null, state: string, ...notes: string[]): ApplicationRow => ({
    service: service.name,
    host,
    container: null,
    image: service.image,
    imageId: null,
    state,
    startedAt: null,
    notes,
  });
  const exists = onHosts.some(({ containers }) => containers.length > 0);
  // A job runs on one of its hosts.
  if (service.replicas === 0 || (service.isJob && exists)) return [];
  const names = [...new Set(namesIn(service.hosts))].slice(0, service.isJob ? 1 : undefined);
  if (names.length === 0) return exists ? [] : [row(null, unknownHosts.length > 0 ? 'unknown' : 'missing')];
  return names.flatMap((name) => {
    const serviceOnHost = onHosts.find(({ host }) => isNamedHost(host, name));
    if (serviceOnHost === undefined) {
      const cause = unknownHosts.find((host) => isSameHost(host.name, name))?.cause ?? 'not in the file "hosts"';
      return row(name, 'unknown', `the host is ${cause}`);
    }
    const count = service.replicas - serviceOnHost.containers.length;
    const notes = service.replicas > 1 ? [`${count} of ${service.replicas} replicas`] : [];
    return count > 0 ? row(serviceOnHost.host.name, 'missing', ...notes) : [];
  });
}

/** Adds what the state leaves open, as between a stop and a failed start. */
function verdictNote({ verdict }: Container): string | false {
  const { state, fault, isBatchWorker } = verdict ?? {};
  if (fault === 'start-failed' || fault === 'out-of-memory') return faultLabelOf(fault);
  return fault === undefined && isBatchWorker === true && state === 'restarting' && 'between batches';
}

function containerRow({ project }: Situation, serviceOnHost: ServiceOnHost, container: Container): ApplicationRow {
  const { service, host } = serviceOnHost;
  const { restartCount: restarts, isOneOff, image } = container;
  const isInFile = project.services.has(service.name);
  const notes = [
    verdictNote(container),
    isOneOff && 'one-off',
    !isOneOff && !isInFile && project.services.size > 0 && 'not in the active profiles of the file',
    !isOneOff && service.hosts !== undefined && !isListed(serviceOnHost) && 'not one of its hosts',
    !isOneOff && isInFile && image !== service.image && `the file has ${service.image}`,
  ];
  const inferred = containerStateOf({ ...container, isJob: service.isJob });
  // Only the file shows that other services wait for this one to complete.
  const state = inferred === 'completed' ? inferred : (container.verdict?.state ?? inferred);
  return applicationRowOf(host.name, { ...container, state, restarts, imageId: shortIdOf(container.imageId) }, notes);
}
