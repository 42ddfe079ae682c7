/**
 * Applies a Register command, which atomically writes a node and optionally a service and checks. Unchanged rows are
 * not rewritten and keep their index, so repeated registrations from agents are cheap.
 */
import {
  CallError,
  emptyCheckDefinition,
  emptyConnect,
  emptyProxy,
  metaProblem,
  serfHealthCheckId,
  weightsProblem,
  type HealthCheck,
  type Node,
  type NodeService,
  type RegisterRequest,
  type Unindexed,
} from '../../../base/model/index.ts';
import { sameRecord } from '../record-equality.ts';
import type { Transaction } from '../storage/transaction.ts';
import type { NodeEntry } from '../tables/catalog.ts';
import { isUuid } from '../uuid-validation.ts';
import { type CatalogTables, deleteNode, writeCheck, writeNode, writeService } from './catalog-writes.ts';
import { endSessionsOfCheck } from './session-writes.ts';

const nodeIgnored: ReadonlySet<string> = new Set(['CreateIndex', 'ModifyIndex']);
const serviceIgnored: ReadonlySet<string> = new Set(['CreateIndex', 'ModifyIndex', 'LocallyRegisteredAsSidecar']);
const checkIgnored: ReadonlySet<string> = new Set(['CreateIndex', 'ModifyIndex', 'Type']);

export function applyRegister(tables: CatalogTables, tx: Transaction, request: RegisterRequest): null {
  const { Node: name } = request;
  if (tables.catalog.node(name) === undefined || !request.SkipNodeUpdate) {
    const node: Unindexed<Node> = {
      ID: request.ID ?? '',
      Node: name,
      Address: request.Address,
      Datacenter: request.Datacenter,
      TaggedAddresses: request.TaggedAddresses ?? null,
      Meta: request.NodeMeta ?? null,
    };
    withErrorContext('failed inserting node: ', '', () => ensureNode(tables, tx, node));
  }
  const { Service } = request;
  if (Service) withErrorContext('failed inserting service: ', '', () => ensureService(tables, tx, name, Service));
  for (const check of [...(request.Check ? [request.Check] : []), ...(request.Checks ?? [])]) {
    if (check.Node !== name) throw new CallError(`check node "${check.Node}" does not match node "${name}"`);
    withErrorContext('failed inserting check: ', ` on node "${name}"`, () => ensureCheck(tables, tx, check));
  }
  return null;
}

/** Runs `step` and wraps the message of a CallError to name the part of the registration that failed. */
function withErrorContext(before: string, after: string, step: () => void): void {
  try {
    step();
  } catch (error) {
    throw error instanceof CallError ? new CallError(before + error.message + after, { cause: error }) : error;
  }
}

/**
 * Writes the node unless it is unchanged.
 * @throws CallError if the name belongs to another live node.
 */
export function ensureNode(tables: CatalogTables, tx: Transaction, requested: Unindexed<Node>): void {
  const existing = tables.catalog.node(requested.Node);
  if (existing !== undefined && sameRecord(existing.node, requested, nodeIgnored)) return;
  const CreateIndex = claimIdentity(tables, tx, requested, existing) ?? tx.index;
  writeNode(tables, tx, Object.freeze({ ...requested, CreateIndex, ModifyIndex: tx.index }));
}

/**
 * Finds the stored node, if any, that the request refers to, and handles renames and name takeovers.
 * @returns the CreateIndex to keep.
 * @throws CallError if the name belongs to another live node.
 */
function claimIdentity(
  tables: CatalogTables,
  tx: Transaction,
  requested: Unindexed<Node>,
  sameName: NodeEntry | undefined,
): number | undefined {
  if (requested.ID === '') return sameName?.node.CreateIndex;
  if (!isUuid(requested.ID)) throw new CallError('index error: UUID must be 36 characters');
  const sameId = tables.catalog.nodeById(requested.ID);
  if (sameId?.node.Node === requested.Node) return sameId.node.CreateIndex;
  const owner = sameName?.node;
  if (owner !== undefined && owner.ID.toLowerCase() !== requested.ID.toLowerCase() && isAlive(sameName!)) {
    // A live node already has the requested name. The request is accepted only if that node has no ID and the requested
    // ID is unused, in which case the node receives that ID. It is rejected if the live node has a different ID, or if
    // it would rename another node to this name.
    if (owner.ID !== '' || sameId !== undefined) {
      throw new CallError(
        `Error while renaming Node ID: "${requested.ID}": Node name ${requested.Node} ` +
          `is reserved by node ${owner.ID} with name ${owner.Node} (${owner.Address})`,
      );
    }
  }
  if (sameId === undefined) return owner?.CreateIndex;
  const { CreateIndex } = sameId.node;
  deleteNode(tables, tx, sameId);
  return CreateIndex;
}

/** Returns true if the node has a Serf health check that is not critical. */
function isAlive(entry: NodeEntry): boolean {
  const check = entry.checks.map.get(serfHealthCheckId.toLowerCase());
  return check !== undefined && check.Status !== 'critical';
}

/**
 * Writes the service to a node unless it is unchanged.
 * @throws CallError if the node is unknown or the metadata is invalid.
 */
export function ensureService(
  tables: CatalogTables,
  tx: Transaction,
  node: string,
  service: Unindexed<NodeService>,
): void {
  const problem = metaProblem(service.Meta ?? {});
  if (problem !== null) throw new CallError(`Invalid Service Meta: ${problem}`);
  const entry = tables.catalog.node(node);
  if (entry === undefined) throw new CallError('Missing node registration');
  if (service.ID === '') throw new CallError('failed inserting service: object missing primary index');
  const requested: Unindexed<NodeService> = {
    ...service,
    Kind: service.Kind ?? '',
    Tags: service.Tags ?? null,
    Address: service.Address ?? '',
    TaggedAddresses: service.TaggedAddresses ?? null,
    Meta: service.Meta ?? null,
    Port: service.Port ?? 0,
    Weights: service.Weights && weightsProblem(service.Weights) === null ? service.Weights : defaultWeights,
    EnableTagOverride: service.EnableTagOverride ?? false,
    Proxy: service.Proxy ?? emptyProxy,
    Connect: service.Connect ?? emptyConnect,
  };
  const before = entry.services.get(requested.ID.toLowerCase())?.service;
  if (before !== undefined && sameRecord(before, requested, serviceIgnored)) return;
  const CreateIndex = before?.CreateIndex ?? tx.index;
  writeService(tables, tx, node, Object.freeze({ ...requested, CreateIndex, ModifyIndex: tx.index }));
}

/** The weights of a service whose own weights are missing or invalid. */
const defaultWeights = Object.freeze({ Passing: 1, Warning: 1 });

/**
 * Writes the check unless it is unchanged. A critical check always ends the sessions that are bound to it.
 * @throws CallError if its node or service is unknown.
 */
export function ensureCheck(tables: CatalogTables, tx: Transaction, check: Unindexed<HealthCheck>): void {
  const entry = tables.catalog.node(check.Node);
  if (entry === undefined) throw new CallError('Missing node registration');
  const ServiceID = check.ServiceID ?? '';
  const service = ServiceID === '' ? undefined : entry.services.get(ServiceID.toLowerCase())?.service;
  if (ServiceID !== '' && service === undefined) throw new CallError('Missing service registration');
  if (check.CheckID === '') throw new CallError('failed inserting check: object missing primary index');
  const requested: Unindexed<HealthCheck> = {
    ...check,
    Name: check.Name ?? '',
    Status: check.Status || 'critical',
    Notes: check.Notes ?? '',
    Output: check.Output ?? '',
    ServiceID,
    ServiceName: service?.Service ?? check.ServiceName ?? '',
    ServiceTags: service === undefined ? (check.ServiceTags ?? null) : service.Tags,
    Type: check.Type ?? '',
    Definition: check.Definition ?? emptyCheckDefinition,
  };
  const before = entry.checks.map.get(requested.CheckID.toLowerCase());
  if (before !== undefined && sameRecord(before, requested, checkIgnored)) {
    // Consul raises the checks index even for an unchanged check, and clients can see that index.
    tables.rows.bump(tx, 'checks');
  } else {
    const CreateIndex = before?.CreateIndex ?? tx.index;
    writeCheck(tables, tx, Object.freeze({ ...requested, CreateIndex, ModifyIndex: tx.index }));
  }
  if (requested.Status === 'critical') endSessionsOfCheck(tables, tx, check.Node, check.CheckID);
}
