/**
 * What the mapping is told about one container, and small readings of it that several mechanisms share. Facts are
 * documents of the engine and nothing else: equal facts give equal services, always.
 */
import type { ContainerInspect, NetworkInspect } from '../../interfaces/index.ts';
import type { ContainerPort } from '../mapping/container-port.ts';

export interface ContainerFacts {
  readonly inspect: ContainerInspect;
  /** The container whose network this one uses (`container:` mode); undefined when it could not be found. */
  readonly owner?: ContainerInspect;
  /**
   * What kinds its networks are (or its owner's), by name. Asked only where that decides something; a network that the
   * engine would not tell about is missing.
   */
  readonly networks?: ReadonlyMap<string, NetworkInspect>;
  /** What swarm's mesh publishes for its service; undefined when it is no such container, or only managers know. */
  readonly mesh?: readonly MeshPort[];
  /** Address of its ECS task, which has a network interface that the engine does not know. */
  readonly task?: { readonly ipv4?: string; readonly ipv6?: string };
  /** Repository tags of the image, asked for when the container was started by image id. */
  readonly imageTags?: readonly string[];
  /** Whether the container has been healthy in this run, as far as we have seen (delay until healthy). */
  readonly everHealthy?: boolean;
  /** Why the service is critical whatever its checks say: paused, restart loop, stopping, exit code. */
  readonly note?: string;
}

export interface MeshPort extends ContainerPort {
  /** Port of every node. */
  readonly publishedPort: number;
}

/** Labels by which orchestrators tell what a container is to them. */
export const composeLabels = {
  project: 'com.docker.compose.project',
  service: 'com.docker.compose.service',
  oneOff: 'com.docker.compose.oneoff',
} as const;
export const swarmLabels = {
  service: 'com.docker.swarm.service.id',
  serviceName: 'com.docker.swarm.service.name',
} as const;
export const ecsLabels = {
  task: 'com.amazonaws.ecs.task-arn',
  container: 'com.amazonaws.ecs.container-name',
} as const;

/** Length of a container id as people see it. */
export const shortIdLength = 12;

export function shortId(id: string): string {
  return id.slice(0, shortIdLength);
}

/** Name without the engine's leading slash; the short id when the engine gives none. */
export function containerName(inspect: ContainerInspect): string {
  const name = (inspect.Name ?? '').replace(/^\//, '');
  return name === '' ? shortId(inspect.Id) : name;
}

export function labelsOf(inspect: ContainerInspect): Readonly<Record<string, string>> {
  return inspect.Config?.Labels ?? {};
}

/** `bridge` also for the engine's word `default` and for none. */
export function networkModeOf(inspect: ContainerInspect): string {
  const mode = inspect.HostConfig?.NetworkMode ?? '';
  return mode === '' || mode === 'default' ? 'bridge' : mode;
}

/** Name or id behind `container:`; undefined in other modes. */
export function networkOwnerOf(inspect: ContainerInspect): string | undefined {
  const mode = networkModeOf(inspect);
  return mode.startsWith('container:') ? mode.slice('container:'.length) : undefined;
}

/** Whether it runs now, so that its runtime ports mean something (last row). */
export function isRunning(inspect: ContainerInspect): boolean {
  const state = inspect.State;
  return state?.Running === true && state.Restarting !== true && state.Dead !== true;
}

export function hasHealthcheck(inspect: ContainerInspect): boolean {
  const status = inspect.State?.Health?.Status;
  if (status !== undefined && status !== '' && status !== 'none') return true;
  const test = inspect.Config?.Healthcheck?.Test;
  return test !== undefined && test !== null && test.length > 0 && test[0] !== 'NONE';
}

/** One `*` glob over the whole text. */
export function matchesGlob(pattern: string, text: string): boolean {
  const [first = '', ...middle] = pattern.split('*');
  const last = middle.pop();
  if (last === undefined) return text === first;
  if (!text.startsWith(first)) return false;
  // The earliest occurrence of each part is always the best choice, so no backtracking is needed.
  let at = first.length;
  for (const part of middle) {
    const found = text.indexOf(part, at);
    if (found < 0) return false;
    at = found + part.length;
  }
  return text.length - last.length >= at && text.endsWith(last);
}
