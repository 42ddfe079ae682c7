/** Chooses the name of a service that no label names, from the sources that `name_from` selects. */
import { createHash } from 'node:crypto';
import { dnsLabelBytesMax, imageNameOf, isCreatedByCompose, serviceNameDnsProblem } from '../../../base/model/index.ts';
import {
  composeLabels,
  type ContainerFacts,
  containerName,
  ecsLabels,
  labelsOf,
  shortId,
  swarmLabels,
} from '../container/container-facts.ts';
import type { ContainerPort } from '../container/container-port.ts';
import type { NameSource } from '../options/options.ts';
import { type DefaultName, ecsFamilyName } from './ecs-family-name.ts';
import type { Settings } from './option-validation.ts';

export interface DefaultNameRequest {
  readonly facts: ContainerFacts;
  readonly settings: Settings;
  /** The service's port, if the container has so many ports that names get it as a suffix. */
  readonly suffixPort: ContainerPort | undefined;
}

/** The label that provides the default name for each orchestrator. */
const nameLabels = {
  compose: composeLabels.service,
  swarm: swarmLabels.serviceName,
  ecs: ecsLabels.container,
} as const;

/** The characters that are kept free for a port suffix. They suit every port, so that all ports have one base name. */
const suffixLengthMax = '-65535'.length;
/** The number of hex digits that end a shortened name, and keep it apart from other names with the same beginning. */
const digestLength = 8;

export function defaultName(request: DefaultNameRequest): DefaultName {
  for (const source of request.settings.nameFrom) {
    const found = nameFrom(source, request);
    if (found !== undefined) return found;
  }
  return imageName(request.facts);
}

function nameFrom(source: NameSource, request: DefaultNameRequest): DefaultName | undefined {
  const { facts, settings, suffixPort } = request;
  const labels = labelsOf(facts.inspect);
  switch (source) {
    case 'application':
      return forDns(applicationName(request), suffixPort);
    case 'image':
      return imageName(facts);
    case 'container':
      return { name: containerName(facts.inspect), because: 'container name' };
    case 'ecs-family':
      return ecsFamilyName(facts, settings, suffixPort);
    case 'compose-project': {
      const { [composeLabels.project]: project, [composeLabels.service]: service } = labels;
      if (!project || !service) return undefined;
      return { name: `${project}-${service}`, because: 'Compose project and service' };
    }
    default: {
      const label = nameLabels[source];
      const name = labels[label];
      return name ? { name, because: `label ${label}` } : undefined;
    }
  }
}

/**
 * Returns a name that unrelated applications with the same image do not share. A container inherits the project, the
 * service and the version of Compose from an image that Compose has built, and those say nothing about the container.
 */
function applicationName(request: DefaultNameRequest): DefaultName {
  const { facts } = request;
  const labels = labelsOf(facts.inspect);
  const isProjectInherited = composeLabels.version in labels && !isCreatedByCompose(labels);
  return (
    nameFrom('ecs-family', request) ??
    nameFrom('swarm', request) ??
    (isProjectInherited ? undefined : nameFrom('compose-project', request)) ??
    untaggedImageName(facts) ??
    imageName(facts)
  );
}

/** The rule of gliderlabs/registrator names every such image `sha256`. */
function untaggedImageName({ inspect, imageTags = [] }: ContainerFacts): DefaultName | undefined {
  const image = inspect.Config?.Image ?? '';
  if (!isImageId(image) || imageTags.length > 0) return undefined;
  return { name: shortId(image.replace(/^sha256:/, '')), because: 'ID of the image, which has no tag' };
}

function forDns(chosen: DefaultName, suffixPort: ContainerPort | undefined): DefaultName {
  const lengthMax = dnsLabelBytesMax - (suffixPort === undefined ? 0 : suffixLengthMax);
  const { name, because, familyAlias, optionalAlias } = chosen;
  const label = dnsLabelOf(name, lengthMax);
  return {
    ...chosen,
    name: label,
    because: label === name ? because : `${because}, changed to suit DNS`,
    ...(familyAlias && { familyAlias: dnsLabelOf(familyAlias, lengthMax) }),
    ...(optionalAlias && { optionalAlias: dnsLabelOf(optionalAlias, dnsLabelBytesMax) }),
  };
}

/** Changes only a name that DNS cannot find. Every host derives the same result, so replicas keep sharing their name. */
function dnsLabelOf(name: string, lengthMax: number): string {
  const label = serviceNameDnsProblem(name) === undefined ? name : name.replaceAll(/[^\w-]/gu, '-');
  if (label.length <= lengthMax) return label;
  const digest = createHash('sha256').update(name.toLowerCase()).digest('hex').slice(0, digestLength);
  return `${label.slice(0, lengthMax - digestLength - 1)}-${digest}`;
}

export function imageName({ inspect, imageTags = [] }: ContainerFacts): DefaultName {
  const image = inspect.Config?.Image ?? '';
  // Podman can run a container from a directory, without an image.
  if (image === '') return { name: containerName(inspect), because: 'container name (the container has no image)' };
  const tag = isImageId(image) ? imageTags.toSorted()[0] : undefined;
  return {
    name: imageNameOf(tag ?? image),
    because: tag === undefined ? `image ${image}` : `image ${tag} (started by image ID)`,
  };
}

/** Returns whether a container names its image by ID, which is not a meaningful service name. */
export function isImageId(image: string): boolean {
  return image.startsWith('sha256:') || /^[0-9a-f]{12}$|^[0-9a-f]{64}$/.test(image);
}
