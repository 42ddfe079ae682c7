/**
 * Applies a Deregister command, which removes a service with its checks, a single check, or a whole node. Removing
 * something that does not exist succeeds.
 */
import type { DeregisterRequest } from '../../../base/model/index.ts';
import type { Transaction } from '../storage/transaction.ts';
import { deleteCheck, deleteNode, deleteService, type CatalogTables } from './catalog-writes.ts';

export function applyDeregister(tables: CatalogTables, tx: Transaction, request: DeregisterRequest): null {
  const entry = tables.catalog.node(request.Node);
  if (entry === undefined) return null;
  if (request.ServiceID) {
    const instance = entry.services.get(request.ServiceID.toLowerCase());
    if (instance !== undefined) deleteService(tables, tx, instance);
  } else if (request.CheckID) {
    const check = entry.checks.map.get(request.CheckID.toLowerCase());
    if (check !== undefined) deleteCheck(tables, tx, entry, check);
  } else {
    deleteNode(tables, tx, entry);
  }
  return null;
}
