/** Reads the cluster ports and members from the table of an earlier process, if the saved state is damaged or lost. */
import { unknownRun } from '../../host-model/index.ts';
import type { ContainerPort } from '../../../base/interfaces/index.ts';
import { type NodeService, readServiceMeta } from '../../../base/model/index.ts';
import { type Nft, parsePriority } from '../table/nft.ts';
import type { SavedState } from './saved-state.ts';

export type LocalService = Pick<NodeService, 'ID' | 'Service' | 'Meta' | 'Address' | 'Port'>;

export interface InheritedPorts extends SavedState {
  /** The IDs of the services whose containers the table does not tell. */
  readonly withoutClusterPort: ReadonlySet<string>;
}

export async function readInheritedPorts(nft: Nft, services: readonly LocalService[]): Promise<InheritedPorts> {
  const byClusterPort = new Map<number, LocalService>();
  const withoutClusterPort = new Set<string>();
  for (const service of services) {
    const { clusterPort } = readServiceMeta(service.Meta);
    if (clusterPort === undefined) withoutClusterPort.add(service.ID);
    else byClusterPort.set(clusterPort, service);
  }
  // The table does not exist before the first start, or after a reboot.
  const list: Nft['list'] = (name) => nft.list(name).catch(() => []);
  const members = (await list('members')).map(({ key }) => key[0]!);
  const privatePorts = new Set(await list('private_cluster_ports'));
  const clusterPorts = [...(await list('cluster_ports')), ...privatePorts];
  if (clusterPorts.length === 0) return { ports: [], members, withoutClusterPort };
  const [targets, owners] = await Promise.all([list('targets'), list('port_owners')]);
  const endpoints = new Map(targets.map(({ key, value }) => [parsePriority(key[0]!), value]));
  const hardwareAddresses = new Map(owners.map(({ key }) => [parsePriority(key[0]!), key[1]!]));
  const localTargets = new Set((await list('local_targets')).map(({ key }) => parsePriority(key[0]!)));
  const internal = new Set(privatePorts.size > 0 ? (await list('internal_targets')).map(({ key }) => key[0]) : []);
  const ports = clusterPorts.map((element): ContainerPort => {
    const { key, value } = element;
    const [clusterPort, number] = [Number(key[0]), parsePriority(value[0]!)];
    const [address = '', port] = endpoints.get(number) ?? [];
    // With its service's ID, the port receives this host's own calls directly. It must have done so before.
    const registered = byClusterPort.get(clusterPort);
    const service = localTargets.has(number) ? registered : undefined;
    const { privateTo = [] } = readServiceMeta(service?.Meta);
    return {
      serviceId: service?.ID ?? `cluster port ${clusterPort}`,
      address,
      port: Number(port),
      hardwareAddress: hardwareAddresses.get(number) ?? '',
      run: unknownRun,
      engine: 'docker',
      clusterPort,
      publishedOn: registered?.Port === clusterPort ? undefined : registered?.Address,
      ...(privatePorts.has(element) && { privateTo, isOnInternalNetwork: internal.has(address) }),
    };
  });
  return { ports, members, withoutClusterPort };
}
