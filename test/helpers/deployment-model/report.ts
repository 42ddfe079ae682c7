/** Prints the model's state as the script, Docker and the agent would. */
import { normalize, registeredPortsOf, resolvePaths } from './compose-file.ts';
import type { Container, Host } from './host.ts';
import type { StoredImage } from './image-store.ts';
import type { Script } from './programs.ts';
import { observeRestarts } from './restarts/simulations.ts';
import type { Command } from './steps/command.ts';
import { homeDirectory } from './workstation.ts';
import type { World } from './world.ts';

export const section = (heading: string, lines: readonly string[] = []): string =>
  `### ${heading}\n${lines.join('\n')}\n`;

const timestamp = (ms: number): string => new Date(ms).toISOString();

/** @param task The service and the words of the command, for `run`. */
export function inputSections(
  { workstation, nowMs }: World,
  { reportVersion }: Script,
  task: readonly string[] = [],
): readonly string[] {
  const file = normalize(workstation.file);
  const facts = ['program cluster.sh', `time ${Math.ceil(nowMs / 1000)}`, `directory ${workstation.directory}`];
  if (reportVersion >= 5) facts.push(...task.map((word, index) => `${index === 0 ? 'task' : 'task-word'} ${word}`));
  return [
    section('version', [String(reportVersion)]),
    section('workstation', facts),
    section('project', [JSON.stringify(resolvePaths(file, workstation.directory))]),
    section('project-with-relative-paths', [JSON.stringify(file)]),
    section('home', [homeDirectory]),
    section('named'),
    section('all-services', Object.keys(file.services)),
  ];
}

export function hostSections(command: Command, host: Host): readonly string[] {
  const { containerFields } = command.script;
  const lines = host.allContainers.map((container) => {
    const facts = inspectContainer(command, host, container);
    const unknown = containerFields.find((field) => !(field in facts));
    if (unknown !== undefined) throw new Error(`The script reports a container's "${unknown}", which the model lacks.`);
    return JSON.stringify(Object.fromEntries(containerFields.map((field) => [field, facts[field]])));
  });
  return [section(`containers ${host.name}`, lines), section(`volumes ${host.name}`, host.volumes)];
}

function inspectContainer(command: Command, host: Host, container: Container): Readonly<Record<string, unknown>> {
  const { id, project, service, image, imageId, configFiles, definition } = container;
  const { healthcheck, labels, ports = [], dns, restart = 'no', volumes = [], tmpfs = [] } = definition;
  const hasHealthcheck = healthcheck?.test !== undefined && healthcheck.disable !== true;
  const observed = observeRestarts(command, container);
  const startedMs = observed === undefined ? container.startedMs : command.world.nowMs - observed.uptimeMs;
  return {
    id,
    name: `/${container.name}`,
    project,
    service,
    image,
    imageId,
    configFiles,
    restart,
    oneOff: 'False',
    number: String(container.number),
    worker: labels?.['portolan-may-be-worker'] ?? '',
    created: timestamp(container.createdMs),
    restartCount: observed?.restartCount ?? 0,
    state: {
      Status: observed?.status ?? container.status,
      ExitCode: observed?.exitCode ?? 0,
      StartedAt: timestamp(Math.max(container.startedMs, startedMs)),
      ...(hasHealthcheck && { Health: { Status: container.status === 'running' ? 'healthy' : 'unhealthy' } }),
    },
    binds: null,
    tmpfs: Object.fromEntries([tmpfs].flat().map((target) => [target, ''])),
    mountTargets: volumes.map(({ target }) => target),
    mounts: container.mounts.map((mount) => ({
      Type: mount.type,
      ...(mount.type === 'volume' && { Name: mount.source }),
      Source: host.pathOf(mount),
      Destination: mount.target,
      RW: mount.isWritable,
    })),
    ports: Object.fromEntries(
      ports.map(({ target, protocol = 'tcp', published = '' }) => [`${target}/${protocol}`, [{ HostPort: published }]]),
    ),
    dns: dns ?? null,
  };
}

export function inspectImage({
  id,
  content,
  createdMs,
  ports,
  volumes,
  labels,
  user,
}: StoredImage): readonly unknown[] {
  const config = {
    ExposedPorts: ports && Object.fromEntries(ports.map((port) => [`${port}/tcp`, {}])),
    Volumes: volumes && Object.fromEntries(volumes.map((path) => [path, {}])),
    Labels: labels,
    User: user,
  };
  return [id, config, 'linux/amd64', timestamp(createdMs), [content]];
}

export function inspectImageWithNames(host: Host, image: StoredImage): readonly unknown[] {
  const digests = image.isPulled ? [`repository@sha256:${'d'.repeat(64)}`] : [];
  return [...inspectImage(image), host.images.tagsOf(image), digests, { LastTagTime: timestamp(image.taggedMs) }];
}

/** Returns the rows of `portolan ps`. */
export function serviceRows(command: Command, host: Host): readonly object[] {
  return host.allContainers.flatMap((container) => {
    const { name, project, service, status, definition } = container;
    const observed = observeRestarts(command, container);
    if (status !== 'running' || observed?.isRegistered === false) return [];
    return registeredPortsOf(definition).map((port) => ({
      container: name,
      service: `${project}-${service}`,
      port: `${parseInt(port, 10)}/tcp`,
      address: `${host.name}:56000`,
      ...(port.endsWith('/private') && { privateTo: [project] }),
      checks: observed?.checks ?? [],
      verdict: observed?.verdict,
    }));
  });
}

/** Returns the rows that `portolan deployment-verdict` adds. */
export function verdictRows(command: Command, host: Host): readonly object[] {
  return host.allContainers.map((container) => ({
    container: container.name,
    address: null,
    verdict: observeRestarts(command, container)?.verdict ?? { state: container.status },
  }));
}

/** Returns /etc/resolv.conf and /proc/net/route of a container on the default bridge. */
export const resolverFiles = ({ hasAgentAsResolver }: Host): readonly string[] => [
  `nameserver ${hasAgentAsResolver ? '172.17.0.1' : '192.0.2.53'}`,
  'eth0\t00000000\t010011AC\t0003',
];
