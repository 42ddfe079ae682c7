/** Plans the steps that give each host its images, and that ask Compose what has changed. They change no container. */
import { groupBy } from '../../views/index.ts';
import type { Project, Service } from '../input/project.ts';
import type { Placement, Site } from '../placement.ts';
import type { ImageStepKind, PreparationStep } from './step.ts';

export function preparationSteps(project: Project, placements: readonly Placement[]): readonly PreparationStep[] {
  const measured = [...new Set(placements.flatMap(hostsWithUnusedVolume))];
  // Only the hosts that take part receive the token with which their agents are asked.
  const involved = new Set(
    placements.flatMap(({ targets, leaving }) => [...targets, ...leaving].map(({ host }) => host.name)),
  );
  return [
    ...measured.map((host) => ['measure_volumes', host] as const),
    ...targetSteps(project, placements),
    ...[...involved].map((host) => ['list_services', host] as const),
  ];
}

/** A volume outlives its container, so a service that gets a new host may have left its data on another one. */
function hostsWithUnusedVolume({ service, sites, targets }: Placement): string[] {
  const added = targets.filter(({ containers }) => containers.length === 0);
  return sites
    .filter((site) => site.containers.length === 0 && added.some((other) => other !== site))
    .filter(({ host }) => service.mounts.some(({ source, holdsData }) => holdsData && host.volumes.has(source)))
    .map(({ host }) => host.name);
}

function targetSteps(project: Project, placements: readonly Placement[]): readonly PreparationStep[] {
  const targets = placements.flatMap((each) => each.targets);
  return [...groupBy(targets, ({ host }) => host.name)].flatMap(([host, sites]): PreparationStep[] => {
    const candidates = sites.map(({ service }) => sourceOf(project, service));
    const byImage = new Map(
      [...groupBy(candidates, ({ image }) => image)].map(([image, all]) => [image, decidingOf(all)]),
    );
    const sources = groupBy([...byImage.values()], imageStepOf);
    const imageStep = (kind: ImageStepKind, services: readonly Service[]): PreparationStep => [
      kind,
      host,
      services.map(({ image }) => image).join(', '),
      ...services.map(({ name }) => name),
    ];
    const existing = sites.filter(({ containers }) => containers.length > 0);
    return [
      ...(['pull', 'try_pull', 'build'] as const).flatMap((kind) =>
        sources.has(kind) ? [imageStep(kind, sources.get(kind)!)] : [],
      ),
      ...(sources.get('pull_or_build') ?? []).map((service) => imageStep('pull_or_build', [service])),
      ['inspect_images', host, ...byImage.keys()],
      ...(project.hasExternalResources
        ? [['check_external', host, ...sites.map(({ service }) => service.name)] as const]
        : []),
      ...(existing.length > 0 ? [['dry_run', host, ...existing.map(({ service }) => service.name)] as const] : []),
      ...existing.flatMap(fileComparisons),
    ];
  });
}

/** A worker often names the image that another service builds, and that service may run on other hosts. */
function sourceOf(project: Project, service: Service): Service {
  if (service.definition.build !== undefined) return service;
  return (
    [...project.services.values()].find((each) => each.image === service.image && each.definition.build) ?? service
  );
}

/** A host has one image for each reference, so one `pull_policy` decides for all services that share it. */
function decidingOf(services: readonly Service[]): Service {
  const withPolicy = (accepts: (policy: string | undefined) => boolean): Service | undefined =>
    services.findLast(({ definition }) => accepts(definition.pull_policy));
  return (
    withPolicy((policy) => policy === 'always') ??
    withPolicy((policy) => policy !== undefined && policy !== 'never') ??
    withPolicy((policy) => policy === undefined) ??
    services.at(-1)!
  );
}

/** Without a `pull_policy`, a failed pull is no error, because the image may exist only on the host. */
function imageStepOf({ definition: { image, build, pull_policy: policy } }: Service): ImageStepKind {
  if (build === undefined) return policy === undefined ? 'try_pull' : 'pull';
  if (image === undefined || policy === 'build' || policy === 'never') return 'build';
  return policy === 'always' ? 'pull' : 'pull_or_build';
}

/** Compose does not notice a change in the content of an inline config, or of a secret from the environment. */
function fileComparisons({ service, host, containers }: Site): PreparationStep[] {
  const container = containers.findLast(({ status }) => status !== 'created');
  if (container === undefined) return [];
  return service.copiedFiles.map((file) =>
    'content' in file
      ? ['compare_content', host.name, container.name, file.target, file.content]
      : ['compare_variable', host.name, container.name, file.target, file.variable],
  );
}
