/** Reads the settings that the registrator will find on a new container. */
import { memoize } from '../../../base/lib/index.ts';
import { isTrue, variablesOf } from '../../../host/registrator/index.ts';
import type { ServiceOnHost } from './service-on-host.ts';

/** Returns the `SERVICE_` variables that the user has given the new version, as the registrator reads them. */
export const allVariablesAt = memoize(
  ({ service: { definition, image }, host }: ServiceOnHost): ReturnType<typeof variablesOf> => {
    const entries = (values: object = {}): [string, string][] =>
      Object.entries(values).flatMap(([key, value]) => (value === null ? [] : [[key, String(value)]]));
    const labels = { ...host.images.get(image)?.labels, ...Object.fromEntries(entries(definition.labels)) };
    const environment = entries(definition.environment).map((entry) => entry.join('='));
    return variablesOf(labels, [...(host.images.get(image)?.environment ?? []), ...environment]);
  },
);

/** Omits the empty variables. A blank one counts as set, because a change of the derived labels replaces containers. */
export const variablesAt = memoize((serviceOnHost: ServiceOnHost): ReturnType<typeof variablesOf> =>
  allVariablesAt(serviceOnHost).filter(({ value, isBlank }) => value !== '' || isBlank),
);

/** Returns the checks and the variables for all ports, by keys such as `cluster_ports`. */
export const settingsOf = memoize((serviceOnHost: ServiceOnHost): ReadonlyMap<string, string> => {
  return new Map(
    variablesAt(serviceOnHost)
      .filter(({ key, scope }) => scope.kind === 'all' || key.startsWith('check_'))
      .map(({ key, value }) => [key, value]),
  );
});

export function declaresSeparateVolumes(serviceOnHost: ServiceOnHost): boolean {
  return isTrue(settingsOf(serviceOnHost).get('separate_volumes') ?? '');
}
