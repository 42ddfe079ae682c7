/** Finds the services that could call each other on one host. */
import type { Service } from '../../input/project.ts';

/** Returns the names of a service's Docker networks. A container in another one's network has those of that container. */
export function networkNamesOf(service: Service, services: ReadonlyMap<string, Service>): readonly string[] {
  const { network_mode: mode } = service.definition;
  if (mode === undefined) return service.networks.map(({ name }) => name);
  const owner = services.get(/^service:(.+)/.exec(mode)?.[1] ?? '');
  return owner === undefined ? [mode] : networkNamesOf(owner, services);
}

export function sharesNetwork(a: Service, b: Service, services: ReadonlyMap<string, Service>): boolean {
  const names = networkNamesOf(a, services);
  return networkNamesOf(b, services).some((name) => names.includes(name));
}
