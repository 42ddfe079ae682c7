/** Derives Docker events from two successive responses of the task metadata endpoint, which has no event stream. */
import { isDeepStrictEqual } from 'node:util';
import type { ContainerInspect, EngineEvent } from '../../../base/interfaces/index.ts';
import type { TaskSnapshot } from './docker-api-conversion.ts';

/** Returns one event for each container that has changed. */
export function eventsBetween(before: TaskSnapshot, after: TaskSnapshot, wallMs: number): EngineEvent[] {
  const changed = [...after.containers.values()].flatMap((container) => {
    const previous = before.containers.get(container.Id);
    return isDeepStrictEqual(previous, container) ? [] : eventOf(actionOf(previous, container), container, wallMs);
  });
  const removed = [...before.containers.values()].filter(({ Id }) => !after.containers.has(Id));
  return [...changed, ...removed.map((container) => eventOf('destroy', container, wallMs))];
}

function actionOf(before: ContainerInspect | undefined, { State: state, RestartCount }: ContainerInspect): string {
  const wasRunning = before?.State?.Running === true;
  if (state?.Running !== true) return wasRunning ? 'die' : 'update';
  if (!wasRunning || before.RestartCount !== RestartCount || before.State.StartedAt !== state.StartedAt) return 'start';
  const health = state.Health?.Status;
  return health === undefined || health === before.State.Health?.Status ? 'update' : `health_status: ${health}`;
}

function eventOf(action: string, { Id, Name = '', Config, State }: ContainerInspect, wallMs: number): EngineEvent {
  const exit = action === 'die' && State?.ExitCode !== undefined ? { exitCode: String(State.ExitCode) } : {};
  return {
    Type: 'container',
    Action: action,
    Actor: { ID: Id, Attributes: { name: Name.slice(1), image: Config?.Image ?? '', ...exit } },
    time: Math.floor(wallMs / 1000),
    timeNano: `${Math.floor(wallMs)}000000`,
  };
}
