/** Describes the agent's connections to its container engines. The functions are pure. */
import { ecsTaskEndpoint } from '../base/interfaces/index.ts';
import type { RegistratorView } from '../http/index.ts';
import { capitalize } from './format.ts';

/** Returns one message for each engine whose containers cannot be listed. */
export function listEngineErrors({ engines }: Pick<RegistratorView, 'engines'>): readonly string[] {
  const errors: string[] = [];
  for (const { status, error } of engines) {
    if (status.engine.state === 'up' && error === undefined) continue;
    const address = status.engine.name;
    const message = error ?? status.engine.lastError ?? 'still connecting';
    const namesEngine = message.includes(address) || address === ecsTaskEndpoint;
    errors.push(namesEngine ? capitalize(message) : `Cannot reach the Docker daemon at ${address}: ${message}`);
  }
  return errors;
}

/** Returns whether the agent reads its containers from the metadata of its ECS task. */
export const isTaskSidecar = ({ engines }: Pick<RegistratorView, 'engines'>): boolean =>
  engines.some(({ status }) => status.engine.name === ecsTaskEndpoint);

/**
 * Returns whether the agent runs without an engine: it has never reached one, and its configuration requires none. An
 * engine that was lost, or that `-registrator` asks for, is a failure instead.
 */
export function runsWithoutEngine({ engines, settings }: Pick<RegistratorView, 'engines' | 'settings'>): boolean {
  const isAbsent = ({ status }: RegistratorView['engines'][number]): boolean =>
    status.engine.state === 'down' && status.engineId === '' && status.engine.name !== ecsTaskEndpoint;
  return engines.every(isAbsent) && (engines.length === 0 || settings.enabled === 'auto');
}
