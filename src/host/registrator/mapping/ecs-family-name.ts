/**
 * Derives a service name from the family of an ECS task definition. The name depends only on the configuration of the
 * task's containers and not on their state, so it stays the same while they restart or stop.
 */
import type { ContainerInspect } from '../../../base/interfaces/index.ts';
import { runSync } from '../../../base/lib/index.ts';
import { type ContainerFacts, ecsLabels, labelsOf, networkModeOf, networkOwnerOf } from '../engine/container-facts.ts';
import { type EffectiveVariables, readVariablesSliced } from '../labels/parse.ts';
import { portsMax } from '../per-container-limits.ts';
import type { Settings } from '../option-validation.ts';
import { internalOf } from './addresses/address-selection.ts';
import { containerSkipReason, isIgnored } from './container-filter.ts';
import { ContainerNotes } from './container-notes.ts';
import { parsePortList } from './ports/container-port.ts';

/**
 * Caches the result of `usesDefaultName` for each container, because it is needed for every port of every other
 * container in the task.
 */
const defaultNameUsers = new WeakMap<ContainerInspect, boolean>();

/**
 * Returns the default service name of an ECS container, which is the task definition's family in lower case. If another
 * container of the task also uses the default name, the result is `<family>-<container>`.
 */
export function ecsFamilyName(
  { inspect, siblings = [] }: ContainerFacts,
  settings: Settings,
): { readonly name: string; readonly because: string } | undefined {
  const { [ecsLabels.family]: family, [ecsLabels.container]: container } = labelsOf(inspect);
  if (!family) return undefined;
  const isShared = siblings.some((sibling) => {
    if (!defaultNameUsers.has(sibling)) defaultNameUsers.set(sibling, usesDefaultName(sibling, settings));
    return defaultNameUsers.get(sibling);
  });
  if (!container || !isShared) return { name: family.toLowerCase(), because: 'family of the ECS task definition' };
  return {
    name: `${family}-${container}`.toLowerCase(),
    because: 'ECS family and container name, because several containers of the task register without SERVICE_NAME',
  };
}

/**
 * Returns whether the container is configured to register a service under the default name. A service gets the default
 * name if no label names it.
 */
function usesDefaultName(inspect: ContainerInspect, settings: Settings): boolean {
  if (containerSkipReason(inspect, settings) !== undefined) return false;
  const variables = runSync(readVariablesSliced(inspect, settings.labelNamespace, new ContainerNotes()));
  const general = variables.for(undefined);
  const isUnnamed = (applied: EffectiveVariables): boolean =>
    !isIgnored(applied) && applied.nonEmpty('name') === undefined;

  const mapped = Object.keys(inspect.HostConfig?.PortBindings ?? {});
  const declared = general.nonEmpty('port')?.value.split(',');
  const usesExposedPorts =
    networkModeOf(inspect) === 'host' || networkOwnerOf(inspect) !== undefined || internalOf(general, settings).value;
  const exposed = usesExposedPorts ? Object.keys(inspect.Config?.ExposedPorts ?? {}) : [];
  if (settings.explicit && (mapped.length > 0 || declared === undefined)) return false;
  const ports = parsePortList(mapped.length > 0 ? mapped : (declared ?? exposed), portsMax);
  if (ports.length > 0) return ports.some((port) => isUnnamed(variables.for(port)));
  return (declared !== undefined || general.flag('register')?.value === true) && isUnnamed(general);
}
