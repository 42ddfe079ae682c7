/**
 * Chooses service names and IDs.
 *
 *     name = SERVICE_<port>_NAME | SERVICE_NAME | default name, + "-<port>" when the container has several
 *     ID   = <host name>:<container name>:<port>[:udp], or SERVICE_ID
 */
import {
  composeLabels,
  type ContainerFacts,
  containerName,
  labelsOf,
  swarmLabels,
} from '../container/container-facts.ts';
import { type EffectiveVariables, isPortSpecific } from '../labels/parse.ts';
import type { NamingPolicy } from '../options/options.ts';
import type { Settings } from './option-validation.ts';
import { defaultName, type DefaultNameRequest, imageName } from './default-name.ts';
import type { DefaultName } from './ecs-family-name.ts';
import type { ContainerPort } from '../container/container-port.ts';
import { detected, type ValueOrigin } from '../container/value-origin.ts';

export interface ChosenName {
  readonly names: readonly string[];
  /** The port suffix that the names end with, or "". */
  readonly suffix: string;
  /** The name of the Compose service, if the name is the `PROJECT-SERVICE` of a container with `SERVICE_CLUSTER_PORTS`. */
  readonly shortName: string | undefined;
  /** The short name that the service would have if no label replaced the default name. */
  readonly lostShortName: string | undefined;
  readonly because: string;
  readonly origin: ValueOrigin;
  /** The name that `name_from = "image"` gives, if that setting decides. */
  readonly nameFromImage: string | undefined;
  /** The family of the container's ECS task with the port suffix, if it is an alias of the name. */
  readonly familyAlias: string | undefined;
  /** That family without the port suffix, if it is an alias too. */
  readonly optionalAlias?: string | undefined;
  readonly warning: string | undefined;
}

interface NameRequest extends DefaultNameRequest {
  readonly applied: EffectiveVariables;
}

/**
 * Returns the default name of a Compose container with `SERVICE_CLUSTER_PORTS`. Other hosts derive it from the short
 * name, so it depends on no setting, and is never changed to suit DNS.
 */
function projectName(
  { inspect }: ContainerFacts,
  applied: EffectiveVariables,
): (DefaultName & { readonly shortName: string }) | undefined {
  const { [composeLabels.project]: project, [composeLabels.service]: service } = labelsOf(inspect);
  const label = applied.nonEmpty('cluster_ports');
  if (label?.scope.kind !== 'all' || !project || !service) return undefined;
  return {
    name: `${project}-${service}`,
    shortName: service,
    because: `Compose project and service, because of ${label.source}`,
  };
}

/** Returns the service names for one port. `NAME=a,b` produces two services. */
export function namesFor(request: NameRequest): ChosenName {
  const { facts, settings, applied, suffixPort } = request;
  const variable = applied.nonEmpty('name');
  const given = variable?.value
    .split(',')
    .map((name) => name.trim())
    .filter((name) => name !== '');
  const inProject = projectName(facts, applied);
  const fallback: DefaultName = inProject ?? defaultName(request);
  const isDefault = given === undefined || given.length === 0;
  const names = isDefault ? [fallback.name] : [...new Set(given)];
  const [shortName, lostShortName] = isDefault ? [inProject?.shortName] : [undefined, inProject?.shortName];
  const { familyAlias, optionalAlias, warning }: Partial<DefaultName> = isDefault ? fallback : {};
  const because = variable?.source ?? `${fallback.because}${lacksServiceLabels(facts) ? workerHint : ''}`;
  const origin = isDefault ? detected : variable!.origin;
  const fromImage = isDefault && inProject === undefined ? imageName(facts).name : undefined;
  const shared = { shortName, lostShortName, origin, warning };
  if (suffixPort === undefined || (variable !== undefined && isPortSpecific(variable.scope))) {
    return { ...shared, names, suffix: '', because, familyAlias, nameFromImage: fromImage };
  }
  const suffix = `-${suffixPort.port}`;
  return {
    ...shared,
    names: names.map((name) => `${name}${suffix}`),
    suffix,
    familyAlias: familyAlias && `${familyAlias}${suffix}`,
    optionalAlias,
    nameFromImage: fromImage && `${fromImage}${suffix}`,
    because: `${because}; "${suffix}" because ${suffixReasons[settings.naming]}`,
  };
}

const workerHint = '; only a swarm manager reports service labels, so use container labels on this node';

function lacksServiceLabels({ inspect, serviceLabels }: ContainerFacts): boolean {
  return serviceLabels === undefined && labelsOf(inspect)[swarmLabels.service] !== undefined;
}

const suffixReasons: Readonly<Record<NamingPolicy, string>> = {
  compatible: 'the container has several ports',
  'when-needed': 'the container registers several ports',
  always: 'naming is "always"',
  never: 'never',
};

/** Builds the default ID from the host name, container name and port. A service without a port has the port 0. */
export function defaultId(
  { inspect }: ContainerFacts,
  port: ContainerPort | undefined,
  { idPrefix }: Settings,
): string {
  const suffix = port === undefined || port.protocol === 'tcp' ? '' : `:${port.protocol}`;
  return `${idPrefix}:${containerName(inspect)}:${port?.port ?? 0}${suffix}`;
}
