/** Builds the metadata of one service. */
import { containerName, shortId } from '../../container/container-facts.ts';
import type { Template } from '../../labels/go-template.ts';
import { isMetadataKey } from '../../labels/parse.ts';
import { ownershipMeta } from '../ownership-metadata.ts';
import { buildMeta, withOptionalPairs } from '../meta.ts';
import type { Translation } from './translation.ts';
import { callMeta } from './call-meta.ts';
import type { ContainerContext, ServiceDraft } from './definition-inputs.ts';
import { ecsMeta } from './ecs-meta.ts';

/** Combines automatic metadata, the operator's templates and labels. A later source overrides an earlier one. */
export function serviceMeta(
  context: ContainerContext,
  draft: ServiceDraft,
  network: string,
  translation: Translation | undefined,
): Record<string, string> {
  const { applied, portKey } = draft;
  const { facts, settings, templates } = context;
  const render = (source: string, template: string | Template): string => templates.render(source, template, network);
  const { meta, notes } = buildMeta(
    [
      ...(settings.autoMeta ? autoMeta(context) : []),
      ...settings.metaTemplates.map(([key, template]) => ({
        key,
        value: render(`meta template "${key}"`, template),
        source: `meta template "${key}"`,
      })),
      ...[...applied.all()].flatMap(({ key, value, source, isWithheld }) => {
        if (isWithheld) return [];
        if (key.startsWith('template_meta_')) {
          return [{ key: key.slice('template_meta_'.length), value: render(source, value), source }];
        }
        return isMetadataKey(key) ? [{ key, value, source }] : [];
      }),
    ],
    ownershipMeta({
      engine: settings.engine.id,
      container: facts.inspect.Id,
      port: portKey,
      networkOwner: facts.owner?.Id,
    }),
    { pairs: callMeta(context, draft, translation), hasPriority: applied.nonEmpty('cluster_ports') !== undefined },
  );
  context.notes.addAll(notes);
  return withOptionalPairs(meta, ecsMeta(context));
}

function autoMeta({ facts, settings }: ContainerContext): { key: string; value: string; source: string }[] {
  const { inspect } = facts;
  const image = inspect.Config?.Image ?? '';
  const values: Readonly<Record<string, string>> = {
    'container-id': shortId(inspect.Id),
    'container-name': containerName(inspect),
    image,
    'image-tag': /:([^/:]+)$/.exec(image.replace(/@.*$/, ''))?.[1] ?? 'latest',
    'engine-host': settings.engine.name,
  };
  return Object.entries(values).map(([key, value]) => ({ key, value, source: 'automatic metadata' }));
}
