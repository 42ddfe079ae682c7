/** Obtains the cluster ports of an engine's containers, and lists their ports for the agent's table. */
import { isIPv4 } from 'node:net';
import { isDeepStrictEqual } from 'node:util';
import type { ClusterPortGrant, ClusterPorts } from '../../cluster-ports/index.ts';
import { type HostModel, runOf } from '../../host-model/index.ts';
import type { ClusterPortTable, ContainerInspect, ContainerPort, Logger } from '../../../base/interfaces/index.ts';
import { isLoopback } from '../../../base/lib/index.ts';
import { callMetaKeys } from '../../../base/model/index.ts';
import type { RegisteredService } from '../backend-interface.ts';
import { isRunning } from '../container/container-facts.ts';
import type { DesiredService } from '../mapping/definition/desired-service.ts';
import type { ClusterPortNeed } from '../mapping/cluster-port-needs.ts';
import type { Settings } from '../mapping/option-validation.ts';
import { clusterPortsMax } from '../container/per-container-limits.ts';
import { type ContainerRecord, hasPendingExit } from './container-record.ts';
import { ownershipOf } from '../mapping/ownership-metadata.ts';

/** The objects that the registrators of all engines share. */
export interface HostPorts {
  readonly clusterPorts: ClusterPorts;
  readonly host: HostModel;
  readonly table: () => ClusterPortTable;
}

interface PortTranslationsDeps extends HostPorts {
  readonly logger: Logger;
  readonly registered: (serviceId: string) => RegisteredService | undefined;
}

export class PortTranslations {
  readonly #deps: PortTranslationsDeps;
  /** The containers that Docker has published on a port that the kernel may still translate to another container. */
  readonly #onTakenPort = new WeakSet<ContainerRecord>();

  constructor(deps: PortTranslationsDeps) {
    this.#deps = deps;
  }

  /** Reports the host ports that Docker has published for the container, because they cannot be cluster ports. */
  async observe(record: ContainerRecord, { engine }: Settings): Promise<void> {
    const { id, inspect } = record;
    const isRunningHere = inspect !== undefined && isRunning(inspect) && engine.remoteAddress === undefined;
    if (!isRunningHere) this.unlist(id);
    const hasTakenPort = await this.#deps.clusterPorts.setPublished(id, isRunningHere ? hostPortsOf(inspect) : []);
    if (!isRunningHere || !this.#deps.table().hasClusterPorts) this.#onTakenPort.delete(record);
    else if (hasTakenPort) this.#onTakenPort.add(record);
  }

  /**
   * Returns the cluster ports of a container. A published port that this host cannot translate is omitted instead of
   * refused, because it works without one.
   */
  async assign(
    record: ContainerRecord,
    needs: readonly ClusterPortNeed[],
    tableFailure?: string,
  ): Promise<Map<string, ClusterPortGrant>> {
    const grants = new Map<string, ClusterPortGrant>();
    const requests = needs.slice(0, clusterPortsMax).flatMap((need) => {
      const registeredPort = this.#registeredPortOf(record, need);
      const refusal = this.#refusalOf(need, registeredPort !== undefined);
      if (refusal === undefined && tableFailure === undefined) return { ...need, registeredPort };
      const reason = `the table did not get its cluster port (${tableFailure})`;
      if (refusal === undefined || !need.isPublished)
        grants.set(need.key, refusal ?? { reason, hint: 'run portolan doctor' });
      return [];
    });
    const assigned = await this.#deps.clusterPorts.assign(record.id, requests);
    for (const { key } of requests) {
      const grant = assigned.get(key)!;
      grants.set(key, grant);
      if (!('port' in grant) || grant.movedFrom === undefined) continue;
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
   * @throws Error if it does not get them.
   */
  async prepare(record: ContainerRecord, services: readonly DesiredService[], settings: Settings): Promise<void> {
    const { registrations } = this.#deps.host;
    // The table finds a service by its ID, so an ID that still belongs to another service is listed only afterwards.
    const unambiguous = services.filter(({ id, definition }) => {
      const registered = this.#deps.registered(id);
      if (registered === undefined || this.#isRegistered(record, id)) return true;
      return registered.name === definition.name && ownershipOf(registered) !== undefined;
    });
    const ports = this.#portsOf(record, unambiguous, settings);
    const ids = ports.flatMap(({ serviceId, clusterPort }) => (clusterPort === undefined ? [] : serviceId));
    const before = ids.map((id) => registrations.ports.get(id)?.port);
    // After `docker rename`, a service keeps its former ID until the new one is registered, and this host's calls use it.
    const [wantedIds, routes] = [new Set(services.map(({ id }) => id)), new Set(ports.map(withoutId))];
    const renamed = [...registrations.ports.values()].flatMap(({ port }) =>
      port.run === ports[0]?.run && !wantedIds.has(port.serviceId) && routes.has(withoutId(port)) ? port : [],
    );
    registrations.setPorts(record.id, [...renamed, ...ports], meshServicesOf(unambiguous));
    const isUnchanged = before.every(
      (port, at) => port !== undefined && port === registrations.ports.get(ids[at]!)?.port,
    );
    if (isUnchanged && !this.#onTakenPort.has(record)) return;
    try {
      await this.#deps.table().applied(ids);
      this.#onTakenPort.delete(record);
    } catch (error) {
      // A later write must not open the ports of a service that was not registered.
      this.unlist(record.id);
      throw error;
    }
  }

  /** Lists those of the services that have been registered. */
  confirm(record: ContainerRecord, services: readonly DesiredService[], settings: Settings): void {
    const registered = services.filter(({ id }) => this.#isRegistered(record, id));
    this.#deps.host.registrations.setPorts(
      record.id,
      this.#portsOf(record, registered, settings),
      meshServicesOf(registered),
    );
  }

  /** Ends the translations to a container that has stopped. Its cluster ports stay assigned. */
  unlist(container: string): void {
    this.#deps.host.registrations.setPorts(container, []);
  }

  /** Frees the cluster ports of a container that has no services. */
  async release(container: string): Promise<void> {
    this.#deps.host.registrations.setPorts(container, [], []);
    await this.#deps.clusterPorts.assign(container, []);
  }

  #portsOf(record: ContainerRecord, services: readonly DesiredService[], { engine }: Settings): ContainerPort[] {
    const { inspect, facts } = record;
    if (inspect === undefined || !isRunning(inspect) || hasPendingExit(record)) return [];
    return services.flatMap(({ id, definition, translation, hasOwnAddress }): ContainerPort[] => {
      if (translation === undefined) return [];
      if (!hasOwnAddress && !this.#isOwnAddress(definition.address!)) return [];
      const { address, port, hardwareAddress, clusterPort, isPublished, privateTo, isOnInternalNetwork } = translation;
      return [
        {
          serviceId: id,
          address,
          port,
          hardwareAddress,
          run: runOf(facts?.owner ?? inspect),
          engine: engine.podman ? 'podman' : 'docker',
          firewall: engine.firewall,
          clusterPort,
          publishedOn: isPublished ? definition.address : undefined,
          ...(privateTo && { privateTo, isOnInternalNetwork }),
        },
      ];
    });
  }

  /** The table translates a cluster port only on an IPv4 address of the host that is not a loopback address. */
  #isOwnAddress(address: string): boolean {
    return isIPv4(address) && !isLoopback(address) && this.#deps.host.interfaces.hasHad(address);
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
    if (!this.#deps.table().hasClusterPorts) {
      return { reason: 'this host cannot translate cluster ports', hint: 'run portolan doctor, or publish the port' };
    }
    if (isRegistered || this.#isOwnAddress(address)) return undefined;
    return {
      reason: `a cluster port needs an IPv4 address of this host's own interfaces, and ${address} is not one`,
      hint: 'register such an address with -advertise, registrator.ip or SERVICE_IP, or publish the port',
    };
  }
}

const withoutId = (port: ContainerPort): string => JSON.stringify({ ...port, serviceId: '' });

const meshServicesOf = (services: readonly DesiredService[]): string[] =>
  services.flatMap(({ id, isRoutingMesh }) => (isRoutingMesh ? id : []));

function hostPortsOf({ NetworkSettings }: ContainerInspect): number[] {
  return Object.entries(NetworkSettings?.Ports ?? {}).flatMap(([port, bindings]) =>
    port.endsWith('/tcp') ? (bindings ?? []).map(({ HostPort }) => Number(HostPort)) : [],
  );
}
