/** Finds the names that cover both a service such as `site` and a port of another image's container, such as `site-80`. */
import { groupBy } from '../../base/lib/index.ts';
import { belongsTo, readServiceMeta, type ReceivedHostReport } from '../../base/model/index.ts';
import { formatList } from '../format.ts';
import type { Finding } from './finding.ts';
import type { Instance } from './instance-findings.ts';

/** The findings are warnings, because a rollout that adds a port looks the same. An unknown image counts as equal. */
export function mixedImageFindings(instances: readonly Instance[], reports: readonly ReceivedHostReport[]): Finding[] {
  const keyOf = (node: string, serviceId: string): string => JSON.stringify([node, serviceId]);
  const images = new Map(
    reports.flatMap(({ node, containers }) =>
      containers.flatMap(({ image, services }) => services.map(({ id }) => [keyOf(node, id), image] as const)),
    ),
  );
  const uses = instances.flatMap((instance) => {
    const { Node, Service } = instance;
    const image = images.get(keyOf(Node.Node, Service.ID));
    const { baseName, isNameShared } = readServiceMeta(Service.Meta);
    if (image === undefined) return [];
    const use = { service: Service.Service, image, isNameShared };
    const base = baseName?.toLowerCase();
    const isSuffixed = base !== undefined && belongsTo({ service: base, tag: '' }, instance);
    return { ...use, name: isSuffixed ? base : Service.Service.toLowerCase(), isSuffixed };
  });
  return [...groupBy(uses, ({ name }) => name)].flatMap(([name, own]): Finding[] => {
    const exact = own.filter(({ isSuffixed }) => !isSuffixed);
    const exactImages = new Set(exact.map(({ image }) => image));
    const others = own.filter(({ image }) => !exactImages.has(image));
    if (exact.length === 0 || others.length === 0 || own.every(({ isNameShared }) => isNameShared)) return [];
    const describe = (group: typeof own): string =>
      formatList([...new Set(group.map(({ service, image }) => `${service} (image ${image})`))].sort());
    return [
      {
        code: 'name_covers_other_image',
        severity: 'warning',
        node: '',
        services: [...new Set(own.map(({ service }) => service))],
        cause: `The name ${name} covers ${describe(exact)}, and also ${describe(others)}. The dialed port decides which image answers.`,
        remedy:
          'Unless a rollout is adding or removing a port, give the containers different values of SERVICE_NAME. If the sharing is intended, give all instances the label SERVICE_SHARED_NAME=true.',
      },
    ];
  });
}
