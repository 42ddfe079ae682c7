/**
 * The table of all configuration keys. The file schema, the defaults, the types, the conversion to `Config`, the reload
 * and the manual derive from it. `key-types.ts` describes the properties of a row.
 */
import type { Schema, Spec } from '../schema/types-and-merging.ts';
import { dnsKeys, httpKeys, limitKeys } from './apis.ts';
import { gossipKeys, joinKeys, serverKeys } from './cluster.ts';
import { connectByNameKeys } from './connect-by-name.ts';
import type { Key } from './key-types.ts';
import { loggingKeys } from './logging.ts';
import { identityKeys, portKeys } from './node.ts';
import { inBlock, type Nested, type NestedPartial, splitPath } from './paths.ts';
import { registratorKeys } from './registrator.ts';
import { aclKeys, encryptionKeys, tlsListenerKeys } from './security.ts';
import { serviceAndCheckKeys } from './services.ts';
import { enterpriseKeys, keysWithoutEffect, unsafeKeys } from './unsupported.ts';

const table = {
  ...identityKeys,
  ...portKeys,
  ...joinKeys,
  ...serverKeys,
  ...httpKeys,
  ...limitKeys,
  ...dnsKeys,
  ...connectByNameKeys,
  ...encryptionKeys,
  ...inBlock('tls.defaults', tlsListenerKeys),
  ...inBlock('tls.internal_rpc', tlsListenerKeys),
  ...inBlock('tls.https', tlsListenerKeys),
  ...inBlock('tls.grpc', tlsListenerKeys),
  ...gossipKeys,
  ...aclKeys,
  ...serviceAndCheckKeys,
  ...inBlock('registrator', registratorKeys),
  ...loggingKeys,
  ...enterpriseKeys,
  ...unsafeKeys,
  ...keysWithoutEffect,
};
type Table = typeof table;

/** The value of each key by its dotted path, with defaults applied. */
export type Settings = { readonly [K in keyof Table]: Parameters<NonNullable<Table[K]['convert']>>[0] };
/** The settings of one source, nested as in a file. */
export type RawConfig = NestedPartial<Settings>;
/** The fields of `Config` that each take the value of one key. */
export type ConvertedFields = Nested<{
  [K in keyof Table as NonNullable<Table[K]['field']>]: ReturnType<NonNullable<Table[K]['convert']>>;
}>;

export const keyRows = Object.entries<Key>(table) as readonly (readonly [key: keyof Settings, row: Key])[];

/** A later source replaces these blocks instead of being merged into them, as in Consul. */
const wholeBlocks = new Set(['soa']);

function buildSchema(): Schema {
  const schema: Record<string, Spec> = {};
  const add = (path: string, spec: Spec): void => {
    const [blocks, last] = splitPath(path);
    let block = schema;
    for (const name of blocks) {
      block[name] ??= { block: {}, whole: wholeBlocks.has(name) };
      block = (block[name] as { block: Schema }).block;
    }
    block[last] = spec;
  };
  for (const [key, { spec, oldName, newerName }] of keyRows) {
    for (const path of [key, oldName, newerName]) if (path !== undefined) add(path, spec);
  }
  return schema;
}

/** The schema of a configuration file. */
export const agentKeys = buildSchema();
