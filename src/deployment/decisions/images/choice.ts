/** Chooses the image of each reference, and the hosts that pull or build it. */
import type { Container, Host } from '../../input/hosts.ts';
import { isImageId } from '../../input/images.ts';
import type { Project } from '../../input/project.ts';
import type { Situation } from '../../input/situation.ts';
import type { Placement } from '../placement/placement.ts';
import type { ServiceOnHost } from '../placement/service-on-host.ts';
import { keepsItsImage, storeEvidenceOf, withInitialImage } from '../stores/recognition.ts';
import { type Acquisition, acquisitionOf, type Holding, presentImageOf } from './policy.ts';
import { type Source, sourcesOf } from './sources.ts';

/** A store, and the ID of the image that it keeps. */
interface KeptImage {
  readonly serviceOnHost: ServiceOnHost;
  readonly id: string;
}

export interface Choice extends Source {
  readonly acquisition: Acquisition;
  /** The hosts that pull or build. */
  readonly acquirers: readonly Host[];
  /** If there are any, the acquisition only shows whether a newer image exists. */
  readonly kept: readonly KeptImage[];
  /** The image that all hosts get. It is undefined until it has been pulled or built. */
  readonly chosen: Holding | undefined;
}

export function choicesOf(situation: Situation, placements: readonly Placement[]): readonly Choice[] {
  return sourcesOf(situation, placements).flatMap((source): Choice | readonly Choice[] => {
    const acquisition = acquisitionOf(situation, source);
    const stores = keepingStoresOf(situation, source, acquisition);
    const kept = keptImagesOf(source, stores);
    if (kept[0] !== undefined) {
      const { host } = kept[0].serviceOnHost;
      const image = host.initialImages.get(kept[0].id) ?? host.initialImages.get(source.service.image);
      const inquiry = acquisition === 'pull' ? 'try_pull' : acquisition;
      return { ...source, acquisition: inquiry, acquirers: [host], kept, chosen: image && { host, image } };
    }
    if (acquisition === 'none') {
      return independentPartsOf(situation, source, stores).map((part) => {
        const chosen = presentImageOf({ ...part, onHosts: stores }) ?? presentImageOf(part) ?? presentImageOf(source);
        return { ...part, acquisition, acquirers: [], kept, chosen };
      });
    }
    // A registry is usually closer to the hosts than the workstation, through which a copy passes.
    const acquirers = acquisition === 'pull' ? source.hosts : [source.onHosts[0]!.host];
    const image = acquirers[0]!.obtainedImages.get(source.service.image);
    const chosen = image === undefined ? presentImageOf(source) : { host: acquirers[0]!, image };
    return { ...source, acquisition, acquirers, kept, chosen };
  });
}

const isStore = (project: Project, serviceOnHost: ServiceOnHost): boolean =>
  storeEvidenceOf(project, withInitialImage(serviceOnHost)) !== undefined;

/**
 * The user has not asked for another image, so only the replicas of a service must agree, and the services of one build. A
 * store keeps what its host has. The services that share its image get that now, or the next deployment would replace them.
 */
function independentPartsOf(
  { project }: Situation,
  source: Source,
  keepingStores: readonly ServiceOnHost[],
): readonly Source[] {
  const { service, onHosts } = source;
  const hasOwnImage = (serviceOnHost: ServiceOnHost): boolean =>
    serviceOnHost.containers.length > 0 &&
    serviceOnHost.host.initialImages.has(service.image) &&
    isStore(project, serviceOnHost);
  const hosts = source.hosts.filter(
    (host) => !onHosts.some((serviceOnHost) => serviceOnHost.host === host && hasOwnImage(serviceOnHost)),
  );
  if (service.definition.build !== undefined || keepingStores.length > 0) return [{ ...source, hosts }];
  let parts: (readonly ServiceOnHost[])[] = [];
  for (const serviceOnHost of onHosts) {
    const related = parts.filter((part) =>
      part.some((each) => each.host === serviceOnHost.host || each.service === serviceOnHost.service),
    );
    parts = [...parts.filter((part) => !related.includes(part)), [...related.flat(), serviceOnHost]];
  }
  return parts.map((part) => ({
    service,
    onHosts: part,
    hosts: hosts.filter((host) => part.some((serviceOnHost) => serviceOnHost.host === host)),
  }));
}

/** Returns the stores that keep an image once they have run it. */
function keepingStoresOf(
  { request, project }: Situation,
  { service, onHosts }: Source,
  acquisition: Acquisition,
): readonly ServiceOnHost[] {
  const { build, pull_policy: policy } = service.definition;
  const isRequested = request.pull === 'always' || (request.builds === true && build !== undefined);
  const isFixed = service.image.includes('@') || isImageId(service.image);
  if (isRequested || isFixed || (policy !== undefined && ['none', 'pull'].includes(acquisition))) return [];
  // If the hosts run their own builds, a common one would restart a store although its source has not changed.
  // After an interrupted deployment, either the containers or the tags agree, so the next one completes it.
  const differsBy = (referenceOf: (container: Container) => string): boolean => {
    const contents = onHosts.flatMap(({ host, containers }) =>
      containers.flatMap((each) =>
        each.image === service.image ? (host.initialImages.get(referenceOf(each))?.content ?? []) : [],
      ),
    );
    return new Set(contents).size > 1;
  };
  const hasSeparateBuilds =
    build !== undefined && differsBy(({ imageId }) => imageId) && differsBy(({ image }) => image);
  return onHosts.filter(
    (each) => (policy === undefined && keepsItsImage(project, each)) || (hasSeparateBuilds && isStore(project, each)),
  );
}

/** Returns the ID of the image that a store runs on the host that builds, if another result would restart that store. */
export function replaceableStoreImageOf(
  project: Project,
  { service, onHosts, acquirers, kept }: Choice,
): string | undefined {
  if (kept.length > 0) return undefined;
  return onHosts
    .filter((each) => each.host === acquirers[0] && isStore(project, each))
    .flatMap(({ containers }) => containers)
    .findLast(({ image }) => image === service.image)?.imageId;
}

function keptImagesOf({ service }: Source, stores: readonly ServiceOnHost[]): readonly KeptImage[] {
  const isRemoved = stores.every(({ containers }) => containers.length === 0);
  const kept = stores.flatMap((serviceOnHost) => {
    const { host, containers } = serviceOnHost;
    // The data outlives `remove`, and still needs the version that has written it.
    const hasData = isRemoved && serviceOnHost.service.mounts.some(({ source }) => host.volumes.has(source));
    const id = hasData
      ? host.initialImages.get(service.image)?.id
      : containers.find(({ image }) => image === service.image)?.imageId;
    return id === undefined ? [] : { serviceOnHost, id };
  });
  return kept.filter(
    ({ serviceOnHost }, index) => kept.findIndex((other) => other.serviceOnHost.host === serviceOnHost.host) === index,
  );
}
