/** The wire shapes of the changes of the service and member lists. */
import { record, shapes } from '../../codec/index.ts';
import type { ListChanges, ListChangesRequest, ListEntry } from '../catalog-lists.ts';
import { dcFields, queryMetaFields, rows } from './common-fields.ts';

const { bool, index, str } = shapes;

export const listChangesRequest = record<ListChangesRequest>({ ...dcFields, Since: index, Checksum: index });

export const listChanges = record<ListChanges>({
  IsFull: bool,
  Entries: rows(record<ListEntry>({ Name: str, Addresses: rows(str) })),
  Removed: rows(str),
  Checksum: index,
  ...queryMetaFields,
});
