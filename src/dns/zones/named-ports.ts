/** Selects a named port of multi-port services, for names such as `web.service.admin.port.consul`. */
import type { CheckServiceNode, NodeService, ServicePort } from '../../model/index.ts';

type Instances = readonly CheckServiceNode[];

/** The results by instance list and port name. Empty results are not stored, so queries cannot grow the cache. */
const selections = new WeakMap<Instances, Map<string, Instances>>();

/**
 * Returns the instances that have the named port, with that port as their `Port`. The result is the same array for the
 * same list, so that its DNS records stay cached.
 * @param name the port's name in lower case.
 */
export function instancesWithPort(instances: Instances, name: string): Instances {
  const byName = selections.get(instances) ?? new Map<string, Instances>();
  const cached = byName.get(name);
  if (cached !== undefined) return cached;
  const selected = instances.flatMap((instance) => {
    const port = instance.Service.Ports?.find(({ Name }) => Name.toLowerCase() === name);
    return port === undefined ? [] : [{ ...instance, Service: withPort(instance.Service, port) }];
  });
  if (selected.length > 0) selections.set(instances, byName.set(name, selected));
  return selected;
}

function withPort(service: NodeService, { Port, Default }: ServicePort): NodeService {
  if (Default) return service;
  // The port of the WAN address translates only the default port.
  const wan = service.TaggedAddresses?.['wan'];
  return { ...service, Port, ...(wan && { TaggedAddresses: { ...service.TaggedAddresses, wan: { ...wan, Port } } }) };
}
