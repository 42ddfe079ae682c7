/** Converts service and check definitions to catalog records, with the same IDs, names and defaults as Consul. */
import { isIPv4, isIPv6 } from 'node:net';
import {
  type CheckDefinition,
  checkTypeOf,
  defaultPortOf,
  emptyCheckDefinition,
  emptyConnect,
  emptyProxy,
  type HealthCheck,
  type NodeService,
  type ServiceAddress,
  type ServiceDefinition,
} from '../../base/model/index.ts';

const defaultWeights = Object.freeze({ Passing: 1, Warning: 1 });

/** Returns the catalog record of a service definition. Its Raft indexes are 0 until a server has stored it. */
export function serviceRecord(definition: ServiceDefinition): NodeService {
  const port = definition.port || defaultPortOf(definition.ports);
  return {
    Kind: definition.kind ?? '',
    ID: definition.id || definition.name,
    Service: definition.name,
    Tags: definition.tags ?? null,
    Address: definition.address ?? '',
    TaggedAddresses: taggedAddresses({ ...definition, port }),
    Meta: definition.meta ?? null,
    Port: port,
    ...(definition.ports?.length ? { Ports: definition.ports } : {}),
    ...(definition.socketPath && { SocketPath: definition.socketPath }),
    ...(definition.locality && { Locality: definition.locality }),
    Weights: definition.weights ?? defaultWeights,
    EnableTagOverride: definition.enableTagOverride ?? false,
    Proxy: definition.proxy ?? emptyProxy,
    Connect: definition.connect?.native ? { Native: true } : emptyConnect,
    CreateIndex: 0,
    ModifyIndex: 0,
  };
}

/**
 * Returns a service's tagged addresses. If the service's address is an IP address, it is the default for the LAN and
 * WAN entries.
 * The result is never null, because servers treat null and an empty map as different values. With null, Consul and
 * Portolan agents would keep overwriting each other's value.
 */
function taggedAddresses({
  address,
  port = 0,
  taggedAddresses: given,
}: ServiceDefinition): NodeService['TaggedAddresses'] {
  const family = address === undefined ? undefined : isIPv4(address) ? 'ipv4' : isIPv6(address) ? 'ipv6' : undefined;
  if (address === undefined || family === undefined) return given ?? {};
  const serviceAddress: ServiceAddress = { Address: address, Port: port };
  return { [`lan_${family}`]: serviceAddress, [`wan_${family}`]: serviceAddress, ...given };
}

/** A check record with its final ID, and the definition that runs it. */
export interface CheckRegistration {
  readonly check: HealthCheck;
  readonly definition: CheckDefinition;
}

/** A service or a sidecar with its checks, as the registry stores it. */
export interface ServiceRegistration {
  readonly service: NodeService;
  readonly checks: readonly CheckRegistration[];
  readonly token: string;
}

/** The records for a service and, if it has one, for its sidecar. */
export function serviceRegistrations(
  nodeName: string,
  definition: ServiceDefinition,
  sidecar: ServiceDefinition | undefined,
  token: string,
): readonly ServiceRegistration[] {
  const service = serviceRecord(definition);
  const main = { service, checks: serviceChecks(nodeName, service, definition.checks ?? []), token };
  if (sidecar === undefined) return [main];
  const proxy = { ...serviceRecord(sidecar), LocallyRegisteredAsSidecar: true };
  const checks = serviceChecks(nodeName, proxy, sidecar.checks ?? []);
  return [main, { service: proxy, checks, token: sidecar.token || token }];
}

/** Returns the checks of a service. Their default ID is `service:<id>`, with a position suffix if there are several. */
export function serviceChecks(
  nodeName: string,
  service: NodeService,
  checks: readonly CheckDefinition[],
): readonly CheckRegistration[] {
  return checks.map((definition, index) => {
    const suffix = checks.length > 1 ? `:${index + 1}` : '';
    return checkRegistration(nodeName, service, {
      ...definition,
      id: definition.id || `service:${service.ID}${suffix}`,
      name: definition.name || `Service '${service.Service}' check`,
    });
  });
}

/** The record of one check; `service` is undefined for a node-level check. */
export function checkRegistration(
  nodeName: string,
  service: NodeService | undefined,
  definition: CheckDefinition,
): CheckRegistration {
  return {
    definition,
    check: {
      Node: nodeName,
      CheckID: definition.id || definition.name || '',
      Name: definition.name || definition.id || '',
      Status: definition.status || 'critical',
      Notes: definition.notes ?? '',
      Output: '',
      ServiceID: service?.ID ?? '',
      ServiceName: service?.Service ?? '',
      ServiceTags: service?.Tags ?? null,
      Type: checkTypeOf(definition),
      Definition: emptyCheckDefinition,
      CreateIndex: 0,
      ModifyIndex: 0,
    },
  };
}
