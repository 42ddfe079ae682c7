/** Plans the rounds in which the hosts get their images: a survey, the pulls and builds, and the copies. */
import { abandonedVolumesOf } from '../../decisions/data/abandoned-volumes.ts';
import { type Choice, replaceableStoreImageOf } from '../../decisions/images/choice.ts';
import { isBuiltWithTag } from '../../decisions/images/policy.ts';
import { sourcesOf } from '../../decisions/images/sources.ts';
import type { Placement } from '../../decisions/placement/placement.ts';
import { agentImageOf, type Host } from '../../input/hosts.ts';
import { repositoryOf } from '../../input/images.ts';
import type { Situation } from '../../input/situation.ts';
import type { ImageStepKind, PreparationStep } from '../../script/step.ts';

/** Asks the hosts which images they have. The ports of an image also show whether a removed service is a store. */
export function imageSurveySteps(situation: Situation, placements: readonly Placement[]): readonly PreparationStep[] {
  const deployed = sourcesOf(situation, placements).flatMap(({ service, onHosts }) =>
    onHosts.map((serviceOnHost) => ({ ...serviceOnHost, service })),
  );
  const removed = placements.flatMap((each) => abandonedVolumesOf(situation, each));
  const onHosts = [...deployed, ...removed.map(({ serviceOnHost }) => serviceOnHost)];
  return [...Map.groupBy(onHosts, ({ host }) => host)].flatMap(([host, own]): PreparationStep[] => {
    const references = own.flatMap(({ service, containers }) => [
      ...(service.image === '' ? [] : [service.image]),
      ...containers.map((each) => each.imageId),
    ]);
    const repositories = own.flatMap(({ service }) => (isBuiltWithTag(service) ? repositoryOf(service.image) : []));
    return [
      // The agent's image shows the platform of the host.
      ['find_images', host.name, 'initial', ...new Set([agentImageOf(host), ...references])],
      ...(repositories.length > 0 ? [['list_built_images', host.name, ...new Set(repositories)] as const] : []),
    ];
  });
}

/** Whether the results of the pulls and builds must be known before the preparation can continue. */
export const needsSecondRound = ({ acquisition, hosts, acquirers, kept }: Choice): boolean =>
  kept.length > 0 || (acquisition !== 'none' && new Set([...hosts, ...acquirers]).size > 1);

export function acquisitionSteps(situation: Situation, choices: readonly Choice[]): readonly PreparationStep[] {
  const built = choices.filter(({ acquisition }) => acquisition.endsWith('build'));
  return [
    ...[...Map.groupBy(built, ({ service }) => service).values()].flatMap(([first]) => contextSteps(situation, first!)),
    ...situation.hosts.flatMap((host) => acquisitionStepsOf(host, choices)),
  ];
}

/** The modes of the files are part of an image. A copy of the context would not contain a Dockerfile outside of it. */
function contextSteps({ project }: Situation, choice: Choice): readonly PreparationStep[] {
  const { name, image, definition } = choice.service;
  const { context = '', dockerfile = '' } = definition.build ?? {};
  if (!context.startsWith('/') || dockerfile.includes('..')) return [];
  const step = ['normalize_context', '-', name, context] as const;
  const id = replaceableStoreImageOf(project, choice);
  return [id === undefined ? step : [...step, choice.acquirers[0]!.name, image, id]];
}

function acquisitionStepsOf(host: Host, choices: readonly Choice[]): readonly PreparationStep[] {
  const own = choices.filter(({ acquirers }) => acquirers.includes(host));
  const byKind = Map.groupBy(own, ({ acquisition }) => acquisition);
  const stepOf = (kind: ImageStepKind, all: readonly Choice[]): PreparationStep => [
    kind,
    host.name,
    all.map(({ service }) => service.image).join(', '),
    ...all.map(({ service }) => service.name),
  ];
  const kept = choices.flatMap(({ service: { image }, kept: all }) =>
    all.flatMap(({ serviceOnHost, id }) =>
      serviceOnHost.host === host ? [image, id, host.initialImages.get(image)?.id ?? id] : [],
    ),
  );
  const awaited = own.filter(needsSecondRound).map(({ service }) => service.image);
  return [
    ...(kept.length > 0 ? [['keep_images', host.name, ...kept] as const] : []),
    ...(['pull', 'try_pull', 'build'] as const).flatMap((kind) =>
      byKind.has(kind) ? [stepOf(kind, byKind.get(kind)!)] : [],
    ),
    ...(byKind.get('pull_or_build') ?? []).map((choice) => stepOf('pull_or_build', [choice])),
    ...(awaited.length > 0 ? [['find_images', host.name, 'obtained', ...awaited] as const] : []),
    ...(kept.length > 0 ? [['tag_kept_images', host.name, ...kept] as const] : []),
  ];
}

/** Each member of a replicated store keeps its own image. */
export function imageCopySteps(choices: readonly Choice[]): readonly PreparationStep[] {
  return choices.flatMap(({ service: { image: reference }, hosts, kept, chosen }) => {
    if (chosen === undefined) return [];
    const contentOn = ({ obtainedImages, initialImages }: Host): string | undefined =>
      (obtainedImages.get(reference) ?? initialImages.get(reference))?.content;
    return hosts
      .filter(
        (host) =>
          contentOn(host) !== chosen.image.content && !kept.some(({ serviceOnHost }) => serviceOnHost.host === host),
      )
      .map((host): PreparationStep => ['copy_image', host.name, chosen.host.name, reference, chosen.image.id]);
  });
}

/** The image of a hook or of a mount must be there before the old container is removed. */
export function auxiliaryImageSteps(
  situation: Situation,
  placements: readonly Placement[],
): readonly PreparationStep[] {
  return placements.flatMap(({ service: { definition, mounts }, targets }) => {
    const images = [
      ...(definition.pre_start ?? []).flatMap(({ image }) => image ?? []),
      ...mounts.flatMap(({ type, source }) => (type === 'image' ? source : [])),
    ].filter((image) => !placements.some(({ service }) => service.name === image));
    const ifMissing = (situation.request.pull ?? definition.pull_policy) === 'never' ? 'never' : 'pull';
    return targets.flatMap(({ host }) =>
      images.map((image) => ['provide_image', host.name, image, ifMissing] as const),
    );
  });
}
