/** Sees to the hooks that a replacement would skip, because only Compose knows of them. */
import type { Call } from '../decisions/calls/calls.ts';
import { isActive, isStateful, type Site } from '../decisions/placement/sites.ts';
import { findingsOf } from '../decisions/severity.ts';
import type { Container } from '../input/hosts.ts';
import type { Service } from '../input/project.ts';
import type { Situation } from '../input/situation.ts';
import type { Step } from '../script/step.ts';

/** The variables reach Docker as an env file, so that they are on no command line. Its values have one line. */
export const canRunStopHooks = ({ definition: { pre_stop: hooks = [] } }: Service): boolean =>
  hooks.every(({ environment = {} }) => Object.values(environment).every((value) => !String(value).includes('\n')));

export function stopHookSteps({ service, host }: Site, containers: readonly Container[]): readonly Step[] {
  return (canRunStopHooks(service) ? containers : [])
    .filter(({ status }) => status === 'running')
    .flatMap(({ name }) =>
      (service.definition.pre_stop ?? []).map(
        ({ command = [], user = '', working_dir: directory = '', privileged = false, environment = {} }): Step => {
          const lines = Object.entries(environment).flatMap(([key, value]) =>
            value === null ? [] : `${key}=${value}`,
          );
          return ['run_hook', host.name, name, user, directory, String(privileged), lines.join('\n'), ...command];
        },
      ),
    );
}

/**
 * Compose gives the container of a `pre_start` hook no `dns`, and runs it after it has removed the old containers. The
 * hook need not call what its service calls, and that of a service with data usually prepares that data.
 */
export function checkStartHook(situation: Situation, calls: readonly Call[], site: Site): void {
  const { service, host, containers } = site;
  const call = calls.find(({ from }) => from.service === service && from.host === host);
  const isChanged = containers.length === 0 || containers.some(({ isOutdated }) => isOutdated);
  if (service.definition.pre_start === undefined || call === undefined || host.hasAgentAsResolver || !isChanged) return;
  findingsOf(situation, isActive(site) && !isStateful(site) ? 'guess' : 'hint').push(
    `The pre_start hook of ${service.name} cannot reach ${call.to[0]!.service.name} on another host, and ${service.name} stays down if the hook fails. Make the hook a service, such as migrate, and let ${service.name} wait for it:\n  depends_on: { migrate: { condition: service_completed_successfully } }`,
  );
}
