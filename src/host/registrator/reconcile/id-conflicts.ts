/**
 * Decides whether a container may write a service. Service IDs and check IDs are shared with configuration files, the
 * API and other containers, and an agent silently replaces whatever has the same ID.
 */
import { commandLine } from '../../../base/lib/index.ts';
import type { ForeignKey, RegisteredService, IdOwners } from '../backend-interface.ts';
import { type DesiredService, mayHaveHadName } from '../mapping/definition/desired-service.ts';
import { ownershipOf } from '../mapping/ownership-metadata.ts';

export interface WriterIdentity {
  readonly container: string;
  /** The current and earlier IDs of the container's engine. Services with any of them belong to this engine. */
  readonly engines: ReadonlySet<string>;
  /** Whether `-cleanup` is set, which allows replacing the services of gliderlabs/registrator. */
  readonly isCleanupEnabled: boolean;
  /**
   * Whether the containers of other engines have priority for an ID. This is true for all but an agent's first engine.
   */
  readonly yieldsToOtherEngines: boolean;
}

/** Returns a note that names the owner of a conflicting ID, or undefined if the service may be written. */
export function conflictOf(service: DesiredService, holders: IdOwners, writer: WriterIdentity): string | undefined {
  const existing = holders.service;
  if (existing !== undefined && !mayReplace(service, existing, writer)) {
    const deregister = commandLine('portolan services deregister', { '-id': existing.id });
    const advice = existing.isFromFile === true ? '' : `, or run "${deregister}"`;
    return `service ID ${existing.id} is already used by ${ownerName(existing)}; set a different SERVICE_ID on the container${advice}`;
  }
  const variants = holders.caseVariants ?? [];
  const variant = variants.find((each) => ownershipOf(each)?.container !== writer.container);
  if (variant !== undefined) {
    return `service ID ${service.id} differs only in case from the ID of service ${variant.id}; set a different SERVICE_ID on the container`;
  }
  // The remaining variants are earlier IDs of this container, for example from before `docker rename web Web`.
  const ownIds = [service.id, ...variants.map(({ id }) => id)];
  for (const { id } of service.definition.checks ?? []) {
    const serviceId = holders.checks.get(id!);
    if (serviceId !== undefined && !ownIds.includes(serviceId)) return checkConflict(id!, serviceId);
  }
  return undefined;
}

/**
 * Returns a note if the service may not overwrite a key that this host has not written. The key is a leftover of the
 * same container if the service has its default ID, or if the key contains the container's own address and port.
 */
export function keyConflictOf(service: DesiredService, foreign: ForeignKey | undefined): string | undefined {
  if (foreign === undefined || service.hasDefaultId) return undefined;
  if (foreign.hasSameValue && service.hasOwnAddress && service.hasOwnPort) return undefined;
  return `key ${foreign.key} is already used by another host or an API client; set a different SERVICE_ID on the container, or delete the key`;
}

/** @param serviceId "" for a node check. */
function checkConflict(checkId: string, serviceId: string): string {
  const owner = serviceId === '' ? 'the node' : `service ${serviceId}`;
  return `check ID ${checkId} is already used by ${owner}; set a different SERVICE_ID on the container`;
}

function mayReplace(service: DesiredService, existing: RegisteredService, writer: WriterIdentity): boolean {
  if (existing.isFromFile === true) return false;
  const owner = ownershipOf(existing);
  // A service of the same engine may always be replaced, because `Claims` has already decided which of its containers
  // gets the ID.
  if (owner !== undefined && (writer.engines.has(owner.engine) || owner.container === writer.container)) return true;
  if (owner !== undefined && writer.yieldsToOtherEngines) return false;
  return isLeftover(service, existing, writer.isCleanupEnabled);
}

/**
 * Returns whether an earlier registrator created the existing service for the same container. gliderlabs/registrator
 * does not record a service's container. The function therefore relies on values that a label cannot fake: the
 * container's default service ID, or a port that the engine reports for it.
 */
function isLeftover(service: DesiredService, existing: RegisteredService, acceptsAnyAddress: boolean): boolean {
  const { address, port } = service.definition;
  if (service.hasDefaultId) return true;
  if (!service.hasOwnPort || !mayHaveHadName(service, existing.name) || existing.port !== port) return false;
  return acceptsAnyAddress || (service.hasOwnAddress && existing.address === address);
}

function ownerName(existing: RegisteredService): string {
  if (existing.isFromFile === true) return 'a service from a configuration file';
  return ownershipOf(existing) === undefined
    ? 'a service that was registered through the API'
    : 'a container on another Docker daemon';
}
