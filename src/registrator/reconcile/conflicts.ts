/**
 * Decides whether a container may write a service. Service IDs and check IDs are shared with configuration files, the
 * API and other containers, and an agent silently replaces whatever has the same ID.
 */
import type { HeldService, Holders } from '../backend.ts';
import type { DesiredService } from '../mapping/service-builder.ts';
import { ownershipOf } from './ownership.ts';

export interface Writer {
  readonly container: string;
  /** The IDs that the container's engine has had. */
  readonly engines: ReadonlySet<string>;
  /** Whether `-cleanup` is set, which allows replacing the services of gliderlabs/registrator. */
  readonly importsLeftovers: boolean;
}

/** Returns a note that names the owner of a conflicting ID, or undefined if the service may be written. */
export function conflictOf(service: DesiredService, holders: Holders, writer: Writer): string | undefined {
  const held = holders.service;
  if (held !== undefined && !mayReplace(service, held, writer)) {
    const advice = held.isFromFile === true ? '' : `, or run "portolan services deregister -id=${held.id}"`;
    return `service ID ${held.id} is held by ${ownerName(held)}; give the container another SERVICE_ID${advice}`;
  }
  for (const { id } of service.definition.checks ?? []) {
    const serviceId = holders.checks.get(id!);
    if (serviceId !== undefined && serviceId !== service.id) return checkConflict(id!, serviceId);
  }
  return undefined;
}

/** @param serviceId "" for a node check. */
export function checkConflict(checkId: string, serviceId: string): string {
  const owner = serviceId === '' ? 'the node' : `service ${serviceId}`;
  return `check ID ${checkId} is held by ${owner}; give the container another SERVICE_ID`;
}

function mayReplace(service: DesiredService, held: HeldService, writer: Writer): boolean {
  if (held.isFromFile === true) return false;
  const owner = ownershipOf(held);
  // `Claims` resolves conflicts between containers of the same engine.
  if (owner !== undefined && (writer.engines.has(owner.engine) || owner.container === writer.container)) return true;
  return isLeftover(service, held, writer.importsLeftovers);
}

/**
 * Returns whether an earlier registrator created this entry for the same container. gliderlabs/registrator writes no
 * ownership metadata, so the evidence must be something that labels cannot forge: the default ID, or a port that the
 * engine reports for the container.
 */
function isLeftover(service: DesiredService, held: HeldService, acceptsAnyAddress: boolean): boolean {
  const { name, address, port } = service.definition;
  if (service.hasDefaultId) return true;
  if (!service.hasOwnPort || held.name !== name || held.port !== port) return false;
  return acceptsAnyAddress || (service.hasOwnAddress && held.address === address);
}

function ownerName(held: HeldService): string {
  if (held.isFromFile === true) return 'a service from a configuration file';
  return ownershipOf(held) === undefined ? 'a service that no container registered' : 'a container of another engine';
}
