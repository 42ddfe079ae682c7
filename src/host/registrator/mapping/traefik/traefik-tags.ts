/**
 * Distributes a container's Traefik labels over its services, as tags for Traefik's Consul Catalog provider.
 *
 * A router and its Traefik service go to the service of their port, so that they follow its health. If that port is
 * unreachable, both are omitted with a warning. The provider must never get an incomplete set of tags, because it would
 * complete them with a default router or with the port of the service that carries them.
 */
import { isUnspecified } from '../../../../base/lib/index.ts';
import type { ContainerNotes } from '../../container/container-notes.ts';
import { type ContainerPort, parsePortList } from '../../container/container-port.ts';
import type { HostBinding } from '../host-bindings.ts';
import type { Candidate, ServicePort } from '../service-candidate.ts';
import {
  type Label,
  labelOf,
  optionOf,
  type PortService,
  type Section,
  sections,
  type TraefikLabels,
  type TraefikObject,
} from './traefik-labels.ts';

/** The address and port with which a container port is registered. */
export interface RegisteredEndpoint extends ServicePort {
  readonly address: string;
  readonly port: number;
  /** Whether the address is that of the host, at which only published ports are reachable. */
  readonly usesHostPorts: boolean;
}

export interface ContainerPorts {
  /** Returns the bindings of a port whose host port Docker has not chosen for this one container. */
  readonly fixedBindingsOf: (port: ContainerPort) => readonly HostBinding[];
  /** Finds a known port such as `80/tcp`, which need not be registered. */
  readonly byContainerPort: (text: string) => Candidate | undefined;
  /** Finds the port that is published on a host port such as `8080/tcp`. */
  readonly byHostPort: (text: string) => Candidate | undefined;
  /** Returns undefined if the port is not registered. */
  readonly endpointOf: (candidate: Candidate) => RegisteredEndpoint | undefined;
  /** Returns the endpoint of any service of the container. */
  readonly anyEndpoint: () => RegisteredEndpoint | undefined;
}

/** A Traefik service to which nothing can connect. It prevents the provider from adding a service or a router. */
const unreachableService = 'portolan-no-backend';

/** Returns the labels for each endpoint that gets any. */
export function distributeLabels(
  traefik: TraefikLabels,
  ports: ContainerPorts,
  notes: ContainerNotes,
): ReadonlyMap<RegisteredEndpoint, readonly Label[]> {
  for (const { name } of traefik.ambiguous) {
    notes.add(
      `the Traefik router "${name}" is omitted, because the container has several Traefik services; set the router's service label`,
    );
  }
  const byEndpoint = placeServices(traefik.services, ports, notes);
  const others = [...traefik.shared, ...traefik.external];
  const fallback = byEndpoint.size === 0 && others.length > 0 ? ports.anyEndpoint() : undefined;
  if (fallback !== undefined) byEndpoint.set(fallback, []);
  if (byEndpoint.size === 0 && others.length > 0) {
    notes.add(
      `Traefik does not get "${others[0]!.name}" and the other objects that the labels define, because the container has no registered service`,
    );
  }
  const result = new Map<RegisteredEndpoint, Label[]>(
    [...byEndpoint.keys()].map((each) => [each, [...traefik.general]]),
  );
  for (const section of sections) {
    const users = [...byEndpoint].filter(([, services]) => services.some(isIn(section)));
    const endpoints = users.length > 0 || !others.some(isIn(section)) ? users : [...byEndpoint].slice(0, 1);
    for (const [index, [endpoint, placed]] of endpoints.entries()) {
      const services = placed.filter(isIn(section));
      const routers = services.flatMap((service) => service.routers);
      // Every endpoint gets the middlewares, so that they exist as long as one of the ports is healthy.
      const added = (index === 0 ? others : traefik.shared).filter(isIn(section));
      const labels = [
        ...services.flatMap((service) => serviceLabels(service, endpoint, ports, notes)),
        ...[...routers, ...added].flatMap((object) => object.labels),
      ];
      const lacksService = services.length === 0 && countObjects(labels, 'services') === 0;
      const gainsRouter = section === 'http' && countObjects(labels, 'routers') === 0 && !traefik.hasDefaultRouter;
      if (lacksService || (gainsRouter && countObjects(labels, 'services') === 1))
        labels.push(portLabelOf(section, unreachableService, 0));
      result.get(endpoint)!.push(...labels);
    }
  }
  return result;
}

function isIn(section: Section): (object: TraefikObject) => boolean {
  return (object) => object.section === section;
}

/** Returns how many routers or services the labels define. */
function countObjects(labels: readonly Label[], kind: 'routers' | 'services'): number {
  const parts = labels.map(([name]) => name.toLowerCase().split('.', 4));
  return new Set(parts.filter((each) => each[2] === kind).map((each) => each[3])).size;
}

/** Chooses the endpoint whose service carries each Traefik service. */
function placeServices(
  services: readonly PortService[],
  ports: ContainerPorts,
  notes: ContainerNotes,
): Map<RegisteredEndpoint, PortService[]> {
  const byEndpoint = new Map<RegisteredEndpoint, PortService[]>();
  const ownEndpointOf = (service: PortService): RegisteredEndpoint | undefined => {
    const candidate = candidateOf(service, ports);
    return candidate && ports.endpointOf(candidate);
  };
  const routedFirst = services.toSorted((a, b) => Number(b.routers.length > 0) - Number(a.routers.length > 0));
  const main = routedFirst.map(ownEndpointOf).find((each) => each !== undefined) ?? ports.anyEndpoint();
  for (const service of routedFirst) {
    const own = ownEndpointOf(service);
    // With a port label, another service can carry it. That keeps a route to a port with SERVICE_IGNORE working.
    const port = candidateOf(service, ports) ?? service.port;
    const other = service.portLabel && port && main && portAt(main, port, ports) !== undefined ? main : undefined;
    const endpoint = service.routers.length > 0 ? (own ?? other) : (other ?? own);
    if (service.routers.length > 0 && own === undefined && other !== undefined) {
      notes.add(
        `the Traefik router "${service.routers[0]!.name}" follows the health of port ${other.candidate!.port}, because its own port ${port!.port} is not registered; register the port`,
      );
    }
    if (endpoint !== undefined) byEndpoint.set(endpoint, [...(byEndpoint.get(endpoint) ?? []), service]);
    else if (service.isPlaceholder) notes.addInformation(whyOmitted(service, ports));
    else notes.add(whyOmitted(service, ports));
  }
  return byEndpoint;
}

/** Finds the container port of a Traefik service. A port label may also name the host port of a published port. */
function candidateOf({ port, portLabel }: PortService, ports: ContainerPorts): Candidate | undefined {
  if (port === undefined) return undefined;
  const own = ports.byContainerPort(port.text);
  if (own !== undefined || portLabel === undefined) return own;
  const published = ports.byHostPort(port.text);
  return published && ports.endpointOf(published)?.usesHostPorts === true ? published : undefined;
}

/** Returns the port at which a container port is reachable at the endpoint's address, or undefined if there is none. */
function portAt(endpoint: RegisteredEndpoint, port: ContainerPort, ports: ContainerPorts): number | undefined {
  if (endpoint.candidate === undefined) return undefined;
  if (endpoint.candidate.text === port.text) return endpoint.port;
  if (!endpoint.usesHostPorts) return port.port;
  const reach = ports.byContainerPort(port.text)?.reach;
  return hostPortAt(endpoint, reach?.kind === 'published' ? reach.bindings : []);
}

/** Returns the host port of the first binding that listens at the endpoint's address. */
function hostPortAt(endpoint: RegisteredEndpoint, bindings: readonly HostBinding[]): number | undefined {
  const family = endpoint.address.includes(':') ? 'ipv6' : 'ipv4';
  const addresses = [endpoint.address, endpoint.binding?.[family]?.address];
  return bindings
    .flatMap((binding) => binding[family] ?? [])
    .find(({ address }) => isUnspecified(address) || addresses.includes(address))?.port;
}

/** Returns the labels of a Traefik service with the ports that are valid at the endpoint's address. */
function serviceLabels(
  service: PortService,
  endpoint: RegisteredEndpoint,
  ports: ContainerPorts,
  notes: ContainerNotes,
): readonly Label[] {
  const target = candidateOf(service, ports) ?? service.port!;
  const port = portAt(endpoint, target, ports)!;
  if (target.port !== service.port!.port) {
    notes.addInformation(
      `label ${service.portLabel![0]}: ${service.port!.port} is a host port, so the route leads to the container port ${target.port}`,
    );
  }
  // The provider names a default service after the registered one. A router that uses the Docker provider's name for
  // it needs an explicit definition.
  if (service.labels.length === 0 && service.routers.some((router) => labelOf(router, 'service') !== undefined)) {
    return [portLabelOf(service.section, service.name, port)];
  }
  const labels = service.labels.map((label): Label => (label === service.portLabel ? [label[0], String(port)] : label));
  const healthLabel = labelOf(service, 'loadbalancer.healthcheck.port');
  if (healthLabel === undefined || !endpoint.usesHostPorts) return labels;
  const without = (isOmitted: (option: string) => boolean): Label[] => {
    const kept = labels.filter((label) => !isOmitted(optionOf(label)));
    return kept.length > 0 ? kept : [portLabelOf(service.section, service.name, port)];
  };
  const [health] = /^\d+$/.test(healthLabel[1]) ? parsePortList([`${healthLabel[1]}/tcp`], 1) : [];
  // Traefik drops a service whose replicas have different settings, so a health check may name only a fixed host port.
  if (health?.text === target.text) return without((option) => option === optionOf(healthLabel));
  const hostPort = health && hostPortAt(endpoint, ports.fixedBindingsOf(health));
  if (hostPort !== undefined) {
    return labels.map((label): Label => (label === healthLabel ? [label[0], String(hostPort)] : label));
  }
  notes.add(
    `label ${healthLabel[0]}: port ${healthLabel[1]} has no fixed host port at ${endpoint.address}, so Traefik's health check is omitted; publish it on a fixed port, or set SERVICE_INTERNAL=true`,
  );
  return without((option) => option.startsWith('loadbalancer.healthcheck'));
}

function portLabelOf(section: Section, service: string, port: number): Label {
  return [`traefik.${section}.services.${service}.loadbalancer.server.port`, String(port)];
}

function whyOmitted(service: PortService, ports: ContainerPorts): string {
  const { port, portLabel, routers, name } = service;
  const omitted =
    routers.length > 0
      ? `the Traefik router "${routers[0]!.name}" is omitted`
      : `the Traefik service "${name}" is omitted`;
  if (port === undefined) {
    return portLabel === undefined
      ? `the container exposes no port, so ${omitted}; set loadbalancer.server.port`
      : `label ${portLabel[0]}: "${portLabel[1]}" is not a port number, so ${omitted}`;
  }
  const candidate = candidateOf(service, ports);
  const isUnpublished = candidate?.reach.kind === 'unpublished' || (candidate === undefined && portLabel !== undefined);
  const [state, advice] = isUnpublished
    ? ['not published', 'publish the port, or set SERVICE_INTERNAL=true']
    : ['not registered', 'register the port'];
  return portLabel === undefined
    ? `Traefik uses the lowest exposed port, and port ${port.port} is ${state}, so ${omitted}; ${advice}, or set loadbalancer.server.port`
    : `label ${portLabel[0]}: port ${port.port} is ${state}, so ${omitted}; ${advice}`;
}
