/** Selects the metadata that the page of an instance lists. */
import { callMetaKeys, type NodeService, ownershipMetaKeys, readServiceMeta } from '../../../base/model/index.ts';

/** The registrator's keys that the page shows in another form, or that mean nothing to a reader. */
const omittedKeys = new Set<string>([
  ...Object.values(ownershipMetaKeys),
  callMetaKeys.project,
  callMetaKeys.baseName,
  callMetaKeys.shortName,
  callMetaKeys.derived,
  callMetaKeys.anyPort,
  callMetaKeys.clusterPort,
  callMetaKeys.privateTo,
  callMetaKeys.volumes,
]);

export function displayedMetadata(meta: NodeService['Meta']): [key: string, value: string][] {
  const { container, privateTo } = readServiceMeta(meta);
  const pairs = Object.entries(meta ?? {});
  if (container === undefined) return pairs;
  // The access of a private port says "members", although its networks decide who may call.
  return pairs.filter(([key]) => !omittedKeys.has(key) && (key !== callMetaKeys.access || privateTo === undefined));
}
