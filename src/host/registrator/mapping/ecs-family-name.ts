/**
 * Derives a service name from the family of an ECS task definition. The name depends only on the configuration of the
 * task's containers and not on their state, so it stays the same while they restart or stop.
 */
import type { ContainerInspect } from '../../../base/interfaces/index.ts';
import { type ContainerFacts, ecsLabels, labelsOf } from '../container/container-facts.ts';
import type { Settings } from './option-validation.ts';
import { registersGivenName, type TaskContainer, taskContainerOf } from './ecs-task-container.ts';
import { type ContainerPort, parsePortList } from '../container/container-port.ts';
import { isPauseOf } from './ports/unpublished-reasons.ts';

export interface DefaultName {
  readonly name: string;
  readonly because: string;
  /** The task's family, if it is an alias of this name. */
  readonly familyAlias?: string;
  /** The task's family, if the name has a port suffix although the task definition has only this port. */
  readonly optionalAlias?: string;
  readonly warning?: string;
}

/**
 * Returns the default service name of an ECS container, which is the task definition's family in lower case. If several
 * containers use the default name, each is `<family>-<container>`, and the family is an alias of the main one.
 * @param suffixPort The port that the name gets as its suffix, so that it cannot equal the family.
 */
export function ecsFamilyName(
  facts: ContainerFacts,
  settings: Settings,
  suffixPort: ContainerPort | undefined,
): DefaultName | undefined {
  const family = labelsOf(facts.inspect)[ecsLabels.family]?.toLowerCase();
  if (!family) return undefined;
  const chosen = nameInTask(family, facts, settings, suffixPort);
  const isMain = (chosen.familyAlias ?? chosen.name) === family;
  if (!isMain || suffixPort === undefined || settings.naming === 'always') return chosen;
  const own = taskContainerOf(facts.inspect, settings);
  if (onlyRequestedPort(own, facts)?.text !== suffixPort.text) return chosen;
  const isTaken = own.givenNames.includes(family) || isFamilyTaken(family, facts, settings);
  return isTaken ? chosen : { ...chosen, optionalAlias: family };
}

function nameInTask(
  family: string,
  facts: ContainerFacts,
  settings: Settings,
  suffixPort: ContainerPort | undefined,
): DefaultName {
  const own = taskContainerOf(facts.inspect, settings);
  const plain = { name: family, because: 'family of the ECS task definition' };
  if (own.name === '') return plain;
  const qualified = (reason: string): DefaultName => ({
    name: `${family}-${own.name.toLowerCase()}`,
    because: `ECS family and container name, because ${reason}`,
  });
  const others = (facts.siblings ?? []).map((each) => taskContainerOf(each, settings));
  const unnamed = others.filter(({ usesDefaultName }) => usesDefaultName);
  const labelled = others.filter(({ givenNames }) => givenNames.includes(family));
  const requestsPort = own.declaresPort || hasPortMappings(own, facts);

  // A task whose only service is Fluent Bit collects the logs of other tasks.
  if (own.isFireLens || (own.resemblesLogRouter && (!requestsPort || unnamed.length > 0))) {
    return qualified('it is a log router');
  }
  if (labelled.length > 0 && (suffixPort === undefined || unnamed.length > 0)) {
    const name = qualified(`a label gives the family's name to the container ${labelled[0]!.name}`);
    return unnamed.length === 0 && !isFamilyTaken(family, facts, settings) ? { ...name, familyAlias: family } : name;
  }
  if (unnamed.length === 0) return plain;

  const shared = qualified('several containers of the task register without SERVICE_NAME');
  const main = mainContainers([own, ...unnamed], facts);
  if (!main.includes(own) || own.givenNames.includes(family)) return shared;
  if (main.length === 1) return { ...shared, familyAlias: family };
  // The other container does not count this one, and has the family's name itself.
  if (!own.usesDefaultName && unnamed.length === 1) return shared;
  const names = main.map(({ name }) => name).sort();
  return {
    ...shared,
    warning: `no container of this task is named "${family}", because several have ports (${names.join(', ')}); set SERVICE_ALIAS=${family} in the dockerLabels of the main one`,
  };
}

/** Returns whether a label of another container registers exactly the family's name. */
function isFamilyTaken(family: string, facts: ContainerFacts, settings: Settings): boolean {
  return (facts.siblings ?? [])
    .map((each) => taskContainerOf(each, settings))
    .some(
      (each) =>
        each.givenNames.includes(family) && registersGivenName(each, family, publisherOf(each, facts), settings),
    );
}

/** Docker has no port mappings of an awsvpc task, so `SERVICE_PORT` takes their place. */
function onlyRequestedPort(container: TaskContainer, facts: ContainerFacts): ContainerPort | undefined {
  const mapped = Object.keys(publisherOf(container, facts).HostConfig?.PortBindings ?? {});
  const declared = container.variables.for(undefined).nonEmpty('port')?.value.split(',') ?? [];
  const [first, second] = parsePortList(mapped.length > 0 ? mapped : declared, 2);
  return second === undefined ? first : undefined;
}

/** Prefers what the task definition says to what an image exposes. */
function mainContainers(containers: readonly TaskContainer[], facts: ContainerFacts): readonly TaskContainer[] {
  const eligible = containers.filter(({ isFireLens, resemblesLogRouter }) => !isFireLens && !resemblesLogRouter);
  const mapped = eligible.filter((each) => hasPortMappings(each, facts));
  const declared = eligible.filter(({ declaresPort }) => declaresPort);
  // Collectors of traces and metrics, such as the X-Ray daemon, map only a UDP port.
  const withTcp = mapped.filter((each) => !publishesOnlyUdp(each));
  return [withTcp, mapped, declared].find(({ length }) => length > 0) ?? eligible;
}

function publishesOnlyUdp({ inspect }: TaskContainer): boolean {
  const ports = Object.keys(inspect.HostConfig?.PortBindings ?? {});
  return ports.length > 0 && ports.every((port) => port.endsWith('/udp'));
}

function publisherOf({ inspect }: TaskContainer, { siblings = [] }: ContainerFacts): ContainerInspect {
  return siblings.find((sibling) => isPauseOf(sibling, inspect)) ?? inspect;
}

function hasPortMappings(container: TaskContainer, facts: ContainerFacts): boolean {
  const bindings = publisherOf(container, facts).HostConfig?.PortBindings ?? {};
  return Object.keys(bindings).length > 0;
}
