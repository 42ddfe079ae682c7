/** Reads what Docker, Compose and the agent have reported about each host. */
import { type EngineMount, isDataMount, isDrainReason } from '../../lib/index.ts';
import { linesOf, parseJson, type Report } from './report.ts';

/** One line of the template in deploy/application.sh. It omits the environment, which holds secrets. */
interface InspectedContainer {
  readonly id: string;
  readonly name: string;
  readonly project: string;
  readonly service: string;
  readonly oneOff: string;
  readonly image: string;
  readonly imageId: string;
  readonly created: string;
  readonly restartCount: number;
  readonly state: {
    readonly Status: string;
    readonly ExitCode: number;
    readonly StartedAt: string;
    readonly Health?: { readonly Status: string } | null;
  };
  readonly mounts: readonly (EngineMount & { readonly Name?: string; readonly Destination: string })[] | null;
}

/** One row of `portolan ps -format=json`. */
interface ServiceRow {
  readonly container: string | null;
  readonly address: string | null;
  /** Version 0.3.0 prints no notes. */
  readonly checks: readonly { readonly id: string; readonly status: string; readonly notes?: string }[];
}

export interface ContainerMount {
  /** The name of the volume, or the path on the host. */
  readonly source: string;
  readonly target: string;
  readonly holdsData: boolean;
  readonly isAnonymous: boolean;
}

export interface Container {
  readonly id: string;
  readonly name: string;
  readonly project: string;
  readonly service: string;
  /** Whether `docker compose run` has created it. */
  readonly isOneOff: boolean;
  readonly image: string;
  readonly imageId: string;
  /** Docker's state, such as `created`, `running`, `restarting` or `exited`. */
  readonly status: string;
  readonly exitCode: number;
  readonly restartCount: number;
  readonly createdMs: number;
  readonly startedMs: number;
  readonly mounts: readonly ContainerMount[];
  readonly isRegistered: boolean;
  readonly isDrained: boolean;
  /** Whether an operator has put it into maintenance mode, which a deployment does not end. */
  readonly isInMaintenance: boolean;
  /** Whether it runs, and neither Docker nor the agent reports a failure or a drain. */
  readonly isServing: boolean;
  /** Whether Compose would replace it, or one of the files that Compose has copied into it has changed. */
  readonly isOutdated: boolean;
  readonly hasChangedFile: boolean;
  /** Whether Compose would remove it, because the service has too many replicas. */
  readonly isSurplus: boolean;
}

interface Image {
  readonly id: string;
  readonly volumes: readonly string[];
  readonly labels: Readonly<Record<string, string>>;
}

export interface Host {
  /** The SSH destination. */
  readonly name: string;
  /** Whether its agent has listed its services. Only the hosts that take part are asked. */
  readonly hasAgent: boolean;
  /** The Compose containers of all projects, the oldest first. */
  readonly containers: readonly Container[];
  readonly volumes: ReadonlySet<string>;
  /** The volumes that are known not to be empty. Compose creates all volumes of a project on each of its hosts. */
  readonly filledVolumes: ReadonlySet<string>;
  /** The images of the services that are deployed to it, by reference. It is empty until they have been pulled. */
  readonly images: ReadonlyMap<string, Image>;
}

/** A host whose containers the script could not list. */
export interface UnknownHost {
  readonly name: string;
  readonly cause: 'unreachable' | 'unlisted' | 'failed';
  /** The containers with services that the cluster knows there. It is undefined if nothing is known. */
  readonly containerNames?: readonly string[];
}

export function readHosts(report: Report): readonly Host[] {
  return report.all('containers').map((section) => {
    const name = section.words[0]!;
    const services = report.find('services', name);
    const rows = parseJson<ServiceRow[]>(services?.text ?? '[]', `the services of ${name}`);
    const dryRun = report
      .all('dry-run')
      .filter(({ words }) => words[0] === name)
      .flatMap(linesOf)
      .map((line) => line.trim().split(/\s+/));
    const changed = report.all('changed-file').flatMap(({ words }) => (words[0] === name ? words[1]! : []));
    const containers = linesOf(section)
      .map((line) => containerOf(parseJson(line, `the containers of ${name}`), rows, dryRun, changed))
      .sort((a, b) => a.createdMs - b.createdMs);
    const volumes = new Set(linesOf(report.find('volumes', name)));
    const sizes = linesOf(report.find('volume-sizes', name)).map((line) => line.split(' '));
    const filledVolumes = new Set(sizes.filter(([, size]) => size !== '0B').map(([volume]) => volume!));
    return {
      name,
      filledVolumes,
      hasAgent: services !== undefined,
      containers,
      volumes,
      images: imagesOf(report, name),
    };
  });
}

/** @param dryRun The words of each line of `compose --dry-run up`, such as `Container shop-web-1 Recreate`. */
function containerOf(
  { state, ...inspected }: InspectedContainer,
  allRows: readonly ServiceRow[],
  dryRun: readonly (readonly string[])[],
  withChangedFile: readonly string[],
): Container {
  const name = inspected.name.replace(/^\//, '');
  const rows = allRows.filter(({ container, address }) => container === name && address !== null);
  const checks = rows.flatMap((row) => row.checks);
  const maintenance = checks.filter(({ id }) => id.startsWith('_service_maintenance:'));
  const drains = maintenance.filter(({ notes }) => notes === undefined || isDrainReason(notes));
  const isRunning = state.Status === 'running';
  const actions = dryRun.flatMap((words) => (words.includes(name) ? words.slice(words.indexOf(name) + 1) : []));
  const hasChangedFile = withChangedFile.includes(name);
  return {
    id: inspected.id,
    name,
    project: inspected.project,
    service: inspected.service,
    isOneOff: inspected.oneOff.toLowerCase() === 'true',
    image: inspected.image,
    imageId: inspected.imageId,
    status: state.Status,
    exitCode: state.ExitCode,
    restartCount: inspected.restartCount,
    createdMs: Date.parse(inspected.created),
    startedMs: Date.parse(state.StartedAt),
    mounts: (inspected.mounts ?? []).map((mount) => ({
      source: mount.Name ?? mount.Source ?? '',
      target: mount.Destination,
      holdsData: isDataMount(mount),
      isAnonymous: /^[0-9a-f]{64}$/.test(mount.Name ?? ''),
    })),
    isRegistered: rows.length > 0,
    isDrained: drains.length > 0,
    isInMaintenance: maintenance.length > drains.length,
    isServing:
      isRunning &&
      (state.Health?.Status ?? 'healthy') === 'healthy' &&
      checks.every(({ status }) => status !== 'critical'),
    // Compose names every running container, so one that it omits is not known to be up to date.
    isOutdated: hasChangedFile || actions.includes('Recreate') || (isRunning && actions.length === 0),
    hasChangedFile,
    isSurplus: actions.includes('Removing'),
  };
}

/** The heading lists the references in the order of the lines. */
function imagesOf(report: Report, host: string): ReadonlyMap<string, Image> {
  type Inspected = [id: string, config: { Volumes?: object | null; Labels?: Record<string, string> | null } | null];
  const section = report.find('images', host);
  return new Map(
    linesOf(section).map((line, index) => {
      const [id, config] = parseJson<Inspected>(line, `the images of ${host}`);
      return [
        section!.words[index + 1]!,
        { id, volumes: Object.keys(config?.Volumes ?? {}), labels: config?.Labels ?? {} },
      ];
    }),
  );
}

export function readUnknownHosts(report: Report): readonly UnknownHost[] {
  type Member = {
    node: string;
    reportAgeMs: number | null;
    rows: ServiceRow[];
    exits?: { container: string; isRemoved: boolean }[];
  };
  const cluster = report.find('cluster');
  const members = cluster === undefined ? [] : parseJson<Member[]>(cluster.text, 'the containers of the cluster');
  const unlisted = report.all('unlisted').flatMap(({ words: [name = '', status] }): UnknownHost[] => {
    const cause = status === 'failed' ? 'failed' : 'unlisted';
    const member = members.find(({ node }) => node === name);
    if (member === undefined) return [{ name, cause }];
    const stopped = (member.exits ?? []).filter(({ isRemoved }) => !isRemoved);
    const containerNames = [...member.rows, ...stopped].flatMap(({ container }) => container ?? []);
    // A member that reports no containers, such as a Consul server, is not one of the Docker hosts.
    return cause === 'unlisted' && member.reportAgeMs === null && containerNames.length === 0
      ? []
      : [{ name, cause, containerNames }];
  });
  return [
    ...report.all('unreachable').map(({ words }): UnknownHost => ({ name: words[0]!, cause: 'unreachable' })),
    ...unlisted,
  ];
}
