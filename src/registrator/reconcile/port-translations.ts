/** Obtains the cluster ports of an engine's containers, and lists their ports for the agent's table. */
import { isDeepStrictEqual } from 'node:util';
import type { ClusterPortGrant, ClusterPorts, ContainerPortList, OwnAddresses } from '../../cluster-ports/index.ts';
import type { ContainerInspect, ContainerPort, Logger } from '../../interfaces/index.ts';
import { callMetaKeys } from '../../model/index.ts';
import type { RegisteredService } from '../backend-interface.ts';
import { isRunning } from '../engine/container-facts.ts';
import type { DesiredService } from '../mapping/desired-service.ts';
import type { ClusterPortNeed } from '../mapping/cluster-port-needs.ts';
import type { Settings } from '../option-validation.ts';
import { clusterPortsMax } from '../per-container-limits.ts';
import { type ContainerRecord, hasPendingExit } from './container-record.ts';
import { ownershipOf } from './ownership-metadata.ts';

/** The objects that the registrators of all engines share. */
export interface HostPorts {
  readonly clusterPorts: ClusterPorts;
  readonly list: ContainerPortList;
  readonly ownAddresses: OwnAddresses;
}

interface PortTranslationsDeps extends HostPorts {
  readonly logger: Logger;
  readonly registered: (serviceId: string) => RegisteredService | undefined;
}

export class PortTranslations {
  readonly #deps: PortTranslationsDeps;
  /** The containers that must not be registered before the table has been written. */
  readonly #unflushed = new Set<string>();

  constructor(deps: PortTranslationsDeps) {
    this.#deps = deps;
  }

  /** Reports the host ports that Docker has published for the container, because they cannot be cluster ports. */
  async observe({ id, inspect }: ContainerRecord, { engine }: Settings): Promise<void> {
    const isRunningHere = inspect !== undefined && isRunning(inspect) && engine.remoteAddress === undefined;
    if (!isRunningHere) this.unlist(id);
    const hasTakenPort = await this.#deps.clusterPorts.setPublished(id, isRunningHere ? hostPortsOf(inspect) : []);
    if (hasTakenPort) this.#unflushed.add(id);
  }

  /**
   * Returns the cluster ports of a container. A published port that this host cannot translate is omitted instead of
   * refused, because it works without one.
   */
  async assign(record: ContainerRecord, needs: readonly ClusterPortNeed[]): Promise<Map<string, ClusterPortGrant>> {
    const grants = new Map<string, ClusterPortGrant>();
    const requests = needs.slice(0, clusterPortsMax).flatMap((need) => {
      const registeredPort = this.#registeredPortOf(record, need);
      const refusal = this.#refusalOf(need, registeredPort !== undefined);
      if (refusal === undefined) return { ...need, registeredPort };
      if (!need.isPublished) grants.set(need.key, refusal);
      return [];
    });
    const assigned = await this.#deps.clusterPorts.assign(record.id, requests);
    for (const { key, registeredPort } of requests) {
      const grant = assigned.get(key)!;
      grants.set(key, grant);
      if (!('port' in grant) || grant.movedFrom === undefined || grant.movedFrom !== registeredPort) continue;
      if (isDeepStrictEqual(record.mapped?.grants.get(key), grant)) continue;
      this.#deps.logger.warn('moved a cluster port, because Docker has published a container on it', {
        container: record.name,
        from: grant.movedFrom,
        to: grant.port,
      });
    }
    return grants;
  }

  /**
   * Lists the services that are about to be registered, and waits until the kernel has their cluster ports.
   * @returns False if they must not be registered yet, because the table waits for the first scan of all containers.
   */
  async prepare(record: ContainerRecord, services: readonly DesiredService[], settings: Settings): Promise<boolean> {
    const { list } = this.#deps;
    const clusterPortsOf = (): ContainerPort[] =>
      list.portsOf(record.id).filter((each) => each.clusterPort !== undefined);
    const before = clusterPortsOf();
    // The table finds a service by its ID, so an ID that still belongs to another service is listed only afterwards.
    const unambiguous = services.filter(({ id, definition }) => {
      const registered = this.#deps.registered(id);
      if (registered === undefined || this.#isRegistered(record, id)) return true;
      return registered.name === definition.name && ownershipOf(registered) !== undefined;
    });
    this.#list(record, unambiguous, settings);
    const after = clusterPortsOf();
    if (after.length > 0 && !isDeepStrictEqual(before, after)) this.#unflushed.add(record.id);
    if (!this.#unflushed.has(record.id)) return true;
    if (!list.isComplete) return false;
    await list.flushed();
    this.#unflushed.delete(record.id);
    return true;
  }

  /** Lists those of the services that have been registered. */
  confirm(record: ContainerRecord, services: readonly DesiredService[], settings: Settings): void {
    const registered = services.filter(({ id }) => this.#isRegistered(record, id));
    this.#list(record, registered, settings);
  }

  /** The containers for which {@link prepare} has returned false. */
  get postponed(): readonly string[] {
    return [...this.#unflushed];
  }

  /** Ends the translations to a container that has stopped. Its cluster ports stay assigned. */
  unlist(container: string): void {
    this.#deps.list.set(container, []);
    this.#deps.list.confirm(container);
    this.#unflushed.delete(container);
  }

  /** Frees the cluster ports of a container that has no services. */
  async release(container: string): Promise<void> {
    this.unlist(container);
    this.#deps.list.setMeshServices(container, []);
    await this.#deps.clusterPorts.assign(container, []);
  }

  #list(record: ContainerRecord, services: readonly DesiredService[], { engine }: Settings): void {
    const { inspect, facts } = record;
    if (inspect === undefined || !isRunning(inspect) || hasPendingExit(record)) return this.unlist(record.id);
    const owner = facts?.owner ?? inspect;
    const ports = services.flatMap(({ id, definition, translation, hasOwnAddress }): ContainerPort[] => {
      if (translation === undefined) return [];
      if (!hasOwnAddress && !this.#deps.ownAddresses.has(definition.address!)) return [];
      const { address, port, hardwareAddress, clusterPort, isPublished } = translation;
      return [
        {
          serviceId: id,
          address,
          port,
          hardwareAddress,
          run: `${owner.Id} ${owner.State?.StartedAt ?? ''}`,
          startedAtMs: Date.parse(owner.State?.StartedAt ?? '') || undefined,
          engine: engine.podman ? 'podman' : 'docker',
          firewall: engine.firewall,
          clusterPort,
          publishedOn: isPublished ? definition.address : undefined,
        },
      ];
    });
    this.#deps.list.set(record.id, ports);
    this.#deps.list.setMeshServices(
      record.id,
      services.flatMap(({ id, isRoutingMesh }) => (isRoutingMesh ? id : [])),
    );
  }

  #isRegistered(record: ContainerRecord, serviceId: string): boolean {
    const registered = this.#deps.registered(serviceId);
    return registered !== undefined && ownershipOf(registered)?.container === record.id;
  }

  #registeredPortOf(record: ContainerRecord, { serviceIds, address }: ClusterPortNeed): number | undefined {
    const id = serviceIds.find((each) => this.#isRegistered(record, each));
    const service = id === undefined ? undefined : this.#deps.registered(id);
    return service?.address === address ? Number(service.meta[callMetaKeys.clusterPort]) || undefined : undefined;
  }

  /** @param isRegistered Whether the address already has a cluster port. Its interface may be down for the moment. */
  #refusalOf({ address }: ClusterPortNeed, isRegistered: boolean): ClusterPortGrant | undefined {
    if (!this.#deps.list.hasClusterPorts) {
      return { reason: 'this host cannot translate cluster ports', hint: 'run portolan doctor, or publish the port' };
    }
    if (isRegistered || this.#deps.ownAddresses.has(address)) return undefined;
    return {
      reason: `a cluster port needs an IPv4 address of this host's own interfaces, and ${address} is not one`,
      hint: 'register such an address with -advertise, registrator.ip or SERVICE_IP, or publish the port',
    };
  }
}

function hostPortsOf({ NetworkSettings }: ContainerInspect): number[] {
  return Object.entries(NetworkSettings?.Ports ?? {}).flatMap(([port, bindings]) =>
    port.endsWith('/tcp') ? (bindings ?? []).map(({ HostPort }) => Number(HostPort)) : [],
  );
}
