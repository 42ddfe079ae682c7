/** Describes where each service of an application runs, and where it should run but does not. */
import { namesIn } from '../input/block.ts';
import type { Container } from '../input/hosts.ts';
import { shortIdOf } from '../input/images.ts';
import type { Service } from '../input/project.ts';
import { isSameHost } from '../input/unknown-hosts.ts';
import { isListed, isNamedHost, rankOf, type Site, sitesOf, type Situation } from '../placement.ts';

/** One row of `app ps`, which is also its JSON. */
export interface ApplicationRow {
  readonly service: string;
  readonly host: string | null;
  readonly container: string | null;
  readonly image: string;
  readonly imageId: string | null;
  /** Docker's state, or one of `healthy`, `starting`, `unhealthy`, `drained`, `maintenance`, `completed`, `missing` and `unknown`. */
  readonly state: string;
  readonly startedAt: string | null;
  readonly notes: readonly string[];
}

export function rowsOf(situation: Situation, service: Service): readonly ApplicationRow[] {
  const sites = sitesOf(situation, service).toSorted((a, b) => rankOf(a) - rankOf(b));
  const existing = sites.flatMap((site) =>
    site.host.containers
      .filter((each) => each.project === service.project && each.service === service.name)
      .map((container) => containerRow(situation, site, container)),
  );
  return [...existing, ...absentRows(situation, service, sites)];
}

function absentRows({ unknownHosts }: Situation, service: Service, sites: readonly Site[]): readonly ApplicationRow[] {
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
  const exists = sites.some(({ containers }) => containers.length > 0);
  // A job runs on one of its hosts.
  if (service.replicas === 0 || (service.isJob && exists)) return [];
  const names = [...new Set(namesIn(service.hosts))].slice(0, service.isJob ? 1 : undefined);
  if (names.length === 0) return exists ? [] : [row(null, unknownHosts.length > 0 ? 'unknown' : 'missing')];
  return names.flatMap((name) => {
    const site = sites.find(({ host }) => isNamedHost(host, name));
    if (site === undefined) {
      const cause = unknownHosts.find((host) => isSameHost(host.name, name))?.cause ?? 'not in the file "hosts"';
      return row(name, 'unknown', `the host is ${cause}`);
    }
    const count = service.replicas - site.containers.length;
    const notes = service.replicas > 1 ? [`${count} of ${service.replicas} replicas`] : [];
    return count > 0 ? row(site.host.name, 'missing', ...notes) : [];
  });
}

function containerRow({ project }: Situation, site: Site, container: Container): ApplicationRow {
  const { service, host } = site;
  const { status, exitCode, restartCount, isOneOff, image } = container;
  const isInFile = project.services.has(service.name);
  const notes = [
    status !== 'running' && exitCode !== 0 && `exit code ${exitCode}`,
    restartCount > 0 && `${restartCount} ${restartCount === 1 ? 'restart' : 'restarts'}`,
    isOneOff && 'one-off',
    !isOneOff && !isInFile && project.services.size > 0 && 'not in the active profiles of the file',
    !isOneOff && service.hosts !== undefined && !isListed(site) && 'not one of its hosts',
    !isOneOff && isInFile && image !== service.image && `the file has ${service.image}`,
  ];
  return {
    service: service.name,
    host: host.name,
    container: container.name,
    image,
    imageId: shortIdOf(container.imageId),
    state: stateOf(service, container),
    startedAt: container.startedMs > 0 ? new Date(container.startedMs).toISOString() : null,
    notes: notes.filter((note) => note !== false),
  };
}

function stateOf({ isJob }: Service, container: Container): string {
  const { status, exitCode, health } = container;
  if (status !== 'running') return isJob && status === 'exited' && exitCode === 0 ? 'completed' : status;
  if (container.isInMaintenance) return 'maintenance';
  if (container.isDrained) return 'drained';
  if (health === 'starting') return health;
  return container.isServing ? (health ?? status) : 'unhealthy';
}
