/**
 * The wire shape of the instances of one service. They usually have the same tags and metadata, and each check repeats
 * the tags. A client agent stores these lists, so the decoded instances share their equal values.
 */
import { converted, type Shape } from '../../codec/index.ts';
import type { CheckServiceNode, NodeService } from '../catalog.ts';
import { checkServiceNode } from './catalog.ts';
import { rows } from './common-fields.ts';

type Instances = readonly CheckServiceNode[];
type Writable<T> = { -readonly [K in keyof T]: T[K] };

export const serviceInstances: Shape<Instances> = converted(rows(checkServiceNode), {
  to: (instances: Instances) => instances,
  from: shareEqualValues,
});

/** Modifies the instances, which is safe because they have just been decoded. */
function shareEqualValues(instances: Instances): Instances {
  let previous: NodeService | undefined;
  for (const { Service, Checks } of instances) {
    const service: Writable<NodeService> = Service;
    if (previous !== undefined && areEqualTags(service.Tags, previous.Tags)) service.Tags = previous.Tags;
    if (previous !== undefined && isEqualMeta(service.Meta, previous.Meta)) service.Meta = previous.Meta;
    for (const check of Checks as readonly Writable<(typeof Checks)[number]>[]) {
      if (areEqualTags(check.ServiceTags, service.Tags)) check.ServiceTags = service.Tags;
    }
    previous = service;
  }
  return instances;
}

/** Both comparisons return false for null, because a record that the reply omits is frozen and has only null. */
function areEqualTags(a: NodeService['Tags'], b: NodeService['Tags']): boolean {
  return a !== null && b !== null && a.length === b.length && a.every((tag, at) => tag === b[at]);
}

/** The keys must have the same order, so that sharing cannot change an encoding. */
function isEqualMeta(a: NodeService['Meta'], b: NodeService['Meta']): boolean {
  if (a === null || b === null) return false;
  const keys = Object.keys(a);
  const otherKeys = Object.keys(b);
  return keys.length === otherKeys.length && keys.every((key, at) => key === otherKeys[at] && a[key] === b[key]);
}
