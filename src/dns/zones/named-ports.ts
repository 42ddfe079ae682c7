/** Selects a named port of multi-port services, for names such as `web.service.admin.port.consul`. */
import type { CheckServiceNode, NodeService, ServicePort } from '../../base/model/index.ts';

type Instances = readonly CheckServiceNode[];

/**
 * Caches the results of `instancesWithPort` by instance list and port name. Empty results are not stored, so queries
 * for unknown port names cannot grow the cache.
 */
const selections = new WeakMap<Instances, Map<string, Instances>>();

/**
 * Returns the instances that have the named port. In each returned instance, `Port` is the number of that port. The
 * same list and name always return the same array, because the cache of DNS records uses that array as its key.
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
  // The tagged WAN address contains the WAN equivalent of the default port. Another port was selected, so the WAN
  // address gets the selected port too.
  const wan = service.TaggedAddresses?.['wan'];
  return { ...service, Port, ...(wan && { TaggedAddresses: { ...service.TaggedAddresses, wan: { ...wan, Port } } }) };
}
