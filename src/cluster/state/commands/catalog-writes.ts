/**
 * Low-level catalog writes inside a transaction. Each one changes a row, raises the affected indexes and notifies
 * watchers. The commands decide whether a write is needed.
 */
import {
  type HealthCheck,
  memberEntryOf,
  type Node,
  type NodeService,
  serviceEntryOf,
} from '../../../base/model/index.ts';
import { type IndexRows, kindRow, serviceLastExtinction, serviceRow } from '../storage/index-rows.ts';
import type { Transaction } from '../storage/transaction.ts';
import { watchKeys } from '../storage/watches.ts';
import type { Tables } from '../tables.ts';
import { connectTargetOf, type Catalog, type Instance, type NodeEntry } from '../tables/catalog.ts';
import type { CoordinateTable } from '../tables/coordinates.ts';
import { endSessionsOfCheck, endSessionsOfNode, type SessionTables } from './session-writes.ts';

export interface CatalogTables extends SessionTables {
  readonly catalog: Catalog;
  readonly lists: Tables['lists'];
  readonly coordinates: CoordinateTable;
}

export function writeNode({ catalog, lists, rows }: CatalogTables, tx: Transaction, node: Node): void {
  const existing = catalog.node(node.Node);
  const before = existing?.node;
  const entry = catalog.putNode(node);
  tx.onRollback(() => {
    // The entry is looked up again by name. If the transaction later deletes this node, the rollback of that deletion
    // creates a new entry object, so `entry` would be stale.
    if (before === undefined) catalog.dropNode(catalog.node(node.Node)!);
    else catalog.putNode(before);
  });
  lists.members.replace(tx, before && memberEntryOf(before), memberEntryOf(node));
  rows.bump(tx, 'nodes');
  tx.touch(watchKeys.nodes);
  tx.touch(watchKeys.node(node.Node));
  bumpServicesOfNode(rows, tx, entry);
}

/** Deletes the node with its services, checks, coordinates and sessions. */
export function deleteNode(tables: CatalogTables, tx: Transaction, entry: NodeEntry): void {
  // The instances are not collected first, so that the memory of each one is freed before the next one is deleted.
  while (entry.services.size > 0) deleteService(tables, tx, entry.services.eachValue().next().value as Instance);
  for (const check of entry.checks.list) deleteCheck(tables, tx, entry, check);
  const { node } = entry;
  tables.coordinates.deleteOfNode(tx, node.Node);
  tables.catalog.dropNode(entry);
  tx.onRollback(() => {
    tables.catalog.putNode(node);
  });
  tables.lists.members.replace(tx, memberEntryOf(node), undefined);
  tables.rows.bump(tx, 'nodes');
  tx.touch(watchKeys.nodes);
  tx.touch(watchKeys.node(node.Node));
  endSessionsOfNode(tables, tx, node.Node);
}

export function writeService(tables: CatalogTables, tx: Transaction, nodeName: string, service: NodeService): void {
  const { catalog, lists, rows } = tables;
  const entry = catalog.node(nodeName)!;
  const before = entry.services.get(service.ID.toLowerCase());
  catalog.putService(entry, service);
  tx.onRollback(() => {
    if (before === undefined) catalog.dropService(catalog.node(nodeName)!.services.get(service.ID.toLowerCase())!);
    else catalog.putService(catalog.node(nodeName)!, before.service);
  });
  lists.services.replace(tx, before && serviceEntryOf(before.service.Service), serviceEntryOf(service.Service));
  rows.bump(tx, 'services');
  bumpService(rows, tx, service);
  // If the service name or the proxy's destination changed, the instance disappears from the results for the old name,
  // so the watchers of that name must be notified.
  if (before !== undefined) {
    const former = before.service;
    if (former.Service.toLowerCase() !== service.Service.toLowerCase()) bumpFormerName(tables, tx, former);
    if (connectTargetOf(former) !== connectTargetOf(service)) bumpFormerTarget(tables, tx, former);
    touchService(tx, former);
  }
  touchInstance(tx, entry, service);
}

/** Deletes the service and its checks. Deleting the last instance of a service also deletes its index row. */
export function deleteService(tables: CatalogTables, tx: Transaction, instance: Instance): void {
  const { catalog, lists, rows } = tables;
  const { nodeEntry, service } = instance;
  for (const check of instance.checks.list) deleteCheck(tables, tx, nodeEntry, check);
  const nodeName = nodeEntry.node.Node;
  catalog.dropService(instance);
  tx.onRollback(() => catalog.putService(catalog.node(nodeName)!, service));
  lists.services.replace(tx, serviceEntryOf(service.Service), undefined);
  // As in Consul, the index of the checks table is raised even if the service had no checks. Clients can observe that
  // index in responses.
  rows.bump(tx, 'checks');
  rows.bump(tx, 'services');
  rows.bump(tx, kindRow(service.Kind));
  bumpFormerName(tables, tx, service);
  bumpFormerTarget(tables, tx, service);
  touchInstance(tx, nodeEntry, service);
}

/** Raises the index of a service name that has lost an instance. */
function bumpFormerName({ catalog, rows }: CatalogTables, tx: Transaction, service: NodeService): void {
  if (catalog.service(service.Service) === undefined) {
    rows.delete(tx, serviceRow(service.Service));
    rows.bump(tx, serviceLastExtinction);
  } else {
    rows.bump(tx, serviceRow(service.Service));
  }
}

/**
 * Raises the index of a service's Connect query after a proxy or Connect-native instance was removed. That query
 * returns the highest index among the remaining instances. It is therefore enough to raise the index of one remaining
 * instance.
 */
function bumpFormerTarget({ catalog, rows }: CatalogTables, tx: Transaction, service: NodeService): void {
  const target = connectTargetOf(service);
  if (target === undefined) return;
  const [remaining] = catalog.connect(target)?.instances.eachValue() ?? [];
  rows.bump(tx, remaining === undefined ? serviceLastExtinction : serviceRow(remaining.service.Service));
}

/** Writes the check. The caller ends the sessions that are bound to a critical check. */
export function writeCheck({ catalog, rows }: CatalogTables, tx: Transaction, check: HealthCheck): void {
  const entry = catalog.node(check.Node)!;
  const id = check.CheckID.toLowerCase();
  const before = entry.checks.map.get(id);
  catalog.putCheck(entry, check);
  tx.onRollback(() => {
    if (before === undefined) catalog.dropCheck(catalog.node(check.Node)!, check);
    else catalog.putCheck(catalog.node(check.Node)!, before);
  });
  rows.bump(tx, 'checks');
  bumpServicesOfCheck(rows, tx, entry, check);
  if (before !== undefined && before.ServiceID !== check.ServiceID) bumpServicesOfCheck(rows, tx, entry, before);
  if (before !== undefined) touchCheck(tx, entry, before);
  touchCheck(tx, entry, check);
}

/** Deletes the check and ends the sessions that are bound to it. */
export function deleteCheck(tables: CatalogTables, tx: Transaction, entry: NodeEntry, check: HealthCheck): void {
  const { catalog, rows } = tables;
  catalog.dropCheck(entry, check);
  const nodeName = entry.node.Node;
  tx.onRollback(() => catalog.putCheck(catalog.node(nodeName)!, check));
  rows.bump(tx, 'checks');
  bumpServicesOfCheck(rows, tx, entry, check);
  if (check.ServiceID === '') rows.bump(tx, 'services');
  touchCheck(tx, entry, check);
  endSessionsOfCheck(tables, tx, nodeName, check.CheckID);
}

function bumpServicesOfCheck(rows: IndexRows, tx: Transaction, entry: NodeEntry, check: HealthCheck): void {
  if (check.ServiceID === '') {
    bumpServicesOfNode(rows, tx, entry);
    return;
  }
  const instance = entry.services.get(check.ServiceID.toLowerCase());
  if (instance !== undefined) bumpService(rows, tx, instance.service);
}

/** Raises the index of every service on the node, because service results include the node's fields and checks. */
function bumpServicesOfNode(rows: IndexRows, tx: Transaction, entry: NodeEntry): void {
  entry.services.forEach(({ service }) => {
    bumpService(rows, tx, service);
    tx.touch(watchKeys.service(service.Service));
  });
}

function bumpService(rows: IndexRows, tx: Transaction, service: NodeService): void {
  rows.bump(tx, serviceRow(service.Service));
  rows.bump(tx, kindRow(service.Kind));
}

function touchInstance(tx: Transaction, entry: NodeEntry, service: NodeService): void {
  tx.touch(watchKeys.services);
  tx.touch(watchKeys.node(entry.key));
  touchService(tx, service);
}

function touchService(tx: Transaction, service: NodeService): void {
  tx.touch(watchKeys.service(service.Service));
  const target = connectTargetOf(service);
  if (target !== undefined) tx.touch(watchKeys.connect(target));
}

function touchCheck(tx: Transaction, entry: NodeEntry, check: HealthCheck): void {
  tx.touch(watchKeys.checks);
  tx.touch(watchKeys.checksOfNode(entry.key));
  tx.touch(watchKeys.checksInState(check.Status));
  if (check.ServiceName !== '') tx.touch(watchKeys.checksOfService(check.ServiceName));
  if (check.ServiceID === '') {
    entry.services.forEach(({ service }) => tx.touch(watchKeys.service(service.Service)));
  } else {
    const instance = entry.services.get(check.ServiceID.toLowerCase());
    if (instance !== undefined) tx.touch(watchKeys.service(instance.service.Service));
  }
}
