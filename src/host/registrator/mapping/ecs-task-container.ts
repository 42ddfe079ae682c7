/** Reads the parts of an ECS container's configuration that decide which container is named after the task's family. */
import type { ContainerInspect } from '../../../base/interfaces/index.ts';
import { runSync } from '../../../base/lib/index.ts';
import { ecsLabels, labelsOf, networkModeOf, networkOwnerOf } from '../engine/container-facts.ts';
import { type EffectiveVariables, readVariablesSliced, type Variables } from '../labels/parse.ts';
import { portsMax } from '../per-container-limits.ts';
import type { Settings } from '../option-validation.ts';
import { internalOf } from './addresses/address-selection.ts';
import { containerSkipReason, isIgnored } from './container-filter.ts';
import { ContainerNotes } from './container-notes.ts';
import { parsePortList } from './ports/container-port.ts';

export interface TaskContainer {
  readonly inspect: ContainerInspect;
  /** The name in the task definition. */
  readonly name: string;
  readonly usesDefaultName: boolean;
  /** The names and aliases that its labels set, in lower case. */
  readonly givenNames: readonly string[];
  /** Whether it has `SERVICE_PORT`. */
  readonly declaresPort: boolean;
  /** Whether ECS has mounted the files of FireLens in it. */
  readonly isFireLens: boolean;
  /** Whether it has the image or the name that AWS documents for a log router. Task metadata does not show the mounts. */
  readonly resemblesLogRouter: boolean;
}

/** A container is read for every port of every container in its task. */
const cache = new WeakMap<ContainerInspect, TaskContainer>();

export function taskContainerOf(inspect: ContainerInspect, settings: Settings): TaskContainer {
  const container = cache.get(inspect) ?? read(inspect, settings);
  cache.set(inspect, container);
  return container;
}

function read(inspect: ContainerInspect, settings: Settings): TaskContainer {
  const name = labelsOf(inspect)[ecsLabels.container] ?? '';
  const variables = runSync(readVariablesSliced(inspect, settings.labelNamespace, new ContainerNotes()));
  const general = variables.for(undefined);
  const isSkipped = containerSkipReason(inspect, settings) !== undefined;
  // Applications often set an environment variable SERVICE_NAME in every container, including those without a port.
  const isRegistered = !isSkipped && hasService(inspect, variables, settings, (applied) => !isIgnored(applied));
  const naming = isRegistered ? variables.all().filter(({ key }) => key === 'name' || key === 'alias') : [];
  return {
    inspect,
    name,
    usesDefaultName: !isSkipped && hasService(inspect, variables, settings, isUnnamed),
    givenNames: naming.flatMap(({ value }) => value.split(',')).map((each) => each.trim().toLowerCase()),
    declaresPort: general.nonEmpty('port') !== undefined,
    isFireLens: (inspect.Mounts ?? []).some(({ Source = '' }) =>
      /\/data\/firelens\/[^/]+\/(?:config|socket)\b/.test(Source),
    ),
    resemblesLogRouter:
      name === 'log_router' || /(?:^|\/)aws-for-fluent-bit(?:[:@]|$)/.test(inspect.Config?.Image ?? ''),
  };
}

const isUnnamed = (applied: EffectiveVariables): boolean =>
  !isIgnored(applied) && applied.nonEmpty('name') === undefined;

/** Returns whether the container is configured to register a service whose variables satisfy `matches`. */
function hasService(
  inspect: ContainerInspect,
  variables: Variables,
  settings: Settings,
  matches: (applied: EffectiveVariables) => boolean,
): boolean {
  const general = variables.for(undefined);
  const mapped = Object.keys(inspect.HostConfig?.PortBindings ?? {});
  const declared = general.nonEmpty('port')?.value.split(',');
  const usesExposedPorts =
    networkModeOf(inspect) === 'host' || networkOwnerOf(inspect) !== undefined || internalOf(general, settings).value;
  const exposed = usesExposedPorts ? Object.keys(inspect.Config?.ExposedPorts ?? {}) : [];
  if (settings.explicit && (mapped.length > 0 || declared === undefined)) return false;
  const ports = parsePortList(mapped.length > 0 ? mapped : (declared ?? exposed), portsMax);
  if (ports.length > 0) return ports.some((port) => matches(variables.for(port)));
  return (declared !== undefined || general.flag('register')?.value === true) && matches(general);
}
