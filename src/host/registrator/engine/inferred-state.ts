/** Infers the parts of a container's state that the engine temporarily omits from its inspect response. */
import type { ContainerInspect } from '../../../base/interfaces/index.ts';

/** Docker's default number of consecutive failures after which a container is unhealthy. */
const healthRetriesDefault = 3;

/**
 * Restores a container's health status. A daemon restart with live restore resets the status to `starting` until the
 * next probe. The function learns whether the container was healthy in its current run from the previous inspect
 * response, or from the probe log if the daemon saved that log.
 */
export function withRestoredHealth(inspect: ContainerInspect, before?: ContainerInspect['State']): ContainerInspect {
  const { State: state } = inspect;
  if (state?.Health?.Status !== 'starting') return inspect;
  if (before?.Health?.Status === 'healthy' && before.StartedAt === state.StartedAt) {
    return { ...inspect, State: { ...state, Health: before.Health } };
  }
  const startedMs = Date.parse(state.StartedAt ?? '');
  const wasHealthy = (state.Health.Log ?? [])
    .slice(-(inspect.Config?.Healthcheck?.Retries || healthRetriesDefault))
    .some(({ Start = '', ExitCode }) => ExitCode === 0 && Date.parse(Start) > startedMs);
  return wasHealthy ? { ...inspect, State: { ...state, Health: { ...state.Health, Status: 'healthy' } } } : inspect;
}

/**
 * Predicts the inspect response of a restarting container for the time when it runs again. The engine lists no ports
 * while the container waits for its restart, so the configured ports are used. Returns undefined if the engine chooses
 * a host port at each start.
 */
export function asRestarted(inspect: ContainerInspect): ContainerInspect | undefined {
  if (inspect.State?.Restarting !== true) return undefined;
  const configured = inspect.HostConfig?.PortBindings ?? {};
  const bindings = Object.values(configured).flatMap((list) => list ?? []);
  if (!bindings.every(({ HostPort = '' }) => /^[1-9]\d*$/.test(HostPort))) return undefined;
  const exposed = Object.keys(inspect.Config?.ExposedPorts ?? {}).map((port) => [port, null] as const);
  const published = Object.entries(configured).map(
    ([port, list]) => [port, (list ?? []).map((each) => ({ ...each, HostIp: each.HostIp || '0.0.0.0' }))] as const,
  );
  return {
    ...inspect,
    State: { ...inspect.State, Restarting: false },
    NetworkSettings: { ...inspect.NetworkSettings, Ports: Object.fromEntries([...exposed, ...published]) },
  };
}
