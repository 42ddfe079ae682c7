/** The interface between DNS and virtual addresses, which make `NAME.virtual.consul` one stable address. */
import {
  type CheckServiceNode,
  restoredCheckPrefix,
  serfHealthCheckId,
  withOwnResult,
} from '../../base/model/index.ts';
import type { DnsOptions } from '../options.ts';
import { recordType } from '../wire/message.ts';
import { nodeAddress, serviceAddress, servicePort } from './address-translation.ts';
import { healthy, weightOf } from './instance-records.ts';

/** The TTL of a virtual address, in seconds. The address does not change, so callers may keep it during a restart. */
export const virtualTtlSeconds = 60;

export interface VirtualName {
  readonly datacenter: string;
  readonly service: string;
  /** The tag that instances must have, or "". */
  readonly tag: string;
  /** For a short name, the Compose project to which the instances must belong. */
  readonly project?: string;
}

export interface VirtualZone {
  /**
   * Resolves with the IPv4 address when connections to it work.
   * @returns undefined if the name has no address and the catalog does not know it.
   */
  addressOf(name: VirtualName): Promise<string | undefined>;
}

export interface InstanceEndpoint {
  readonly instance: CheckServiceNode;
  /** An IP address or a host name. */
  readonly address: string;
  readonly port: number;
  readonly weight: number;
  /** `agent-failed` means that its agent has failed, or has returned and not yet confirmed it. It may still work. */
  readonly health: 'healthy' | 'agent-failed' | 'unhealthy';
}

const withOwnResults = (instance: CheckServiceNode): CheckServiceNode => ({
  ...instance,
  Checks: instance.Checks.map(withOwnResult),
});

/** Returns the values of each instance's A and SRV records, and whether a `.service` lookup would return it. */
export function endpointsOf(
  instances: readonly CheckServiceNode[],
  datacenter: string,
  options: DnsOptions,
): InstanceEndpoint[] {
  const wan = options.translateWanAddrs && datacenter !== options.datacenter;
  const isHealthy = (instance: CheckServiceNode): boolean => healthy([instance], options.onlyPassing).length > 0;
  const healthOf = (instance: CheckServiceNode): InstanceEndpoint['health'] => {
    if (isHealthy(instance)) return 'healthy';
    const Checks = withOwnResults(instance).Checks.filter(
      ({ CheckID }) => CheckID !== serfHealthCheckId && !CheckID.startsWith(restoredCheckPrefix),
    );
    return isHealthy({ ...instance, Checks }) ? 'agent-failed' : 'unhealthy';
  };
  return instances.map((instance) => ({
    instance,
    address: serviceAddress(instance.Service, wan, recordType.A) || nodeAddress(instance.Node, wan, recordType.A),
    port: servicePort(instance.Service, wan),
    weight: weightOf(withOwnResults(instance)),
    health: healthOf(instance),
  }));
}
