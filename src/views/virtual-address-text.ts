/** Describes a virtual address for `ps`, `doctor` and the web UI. */
import type { VirtualAddress } from '../base/model/index.ts';
import { count, hostPort } from './format.ts';
import type { QueryTarget } from './query-snippets.ts';

/** The number of names without a healthy instance that are listed. A host may keep thousands of removed services. */
const emptyNamesMax = 20;

/** Returns the name at which programs connect to a service, or undefined if the service's name is no DNS label. */
export function virtualNameOf(
  service: string,
  { domain, datacenter }: Pick<QueryTarget, 'domain' | 'datacenter'>,
): string | undefined {
  return /^[\w-]+$/.test(service) ? [service, 'virtual', datacenter, domain].filter(Boolean).join('.') : undefined;
}

/** Returns a summary, and one sentence for each healthy instance that gets no connections. */
export function describeVirtualAddress({ name, address, instances, connections }: VirtualAddress): readonly string[] {
  const excluded = (instances ?? []).filter((each) => each.excluded !== '');
  const targets =
    instances === null ? 'its last known instances' : count(instances.length - excluded.length, 'instance');
  return [
    `${name} is ${address}, with ${targets} and ${count(connections, 'connection')} so far.`,
    ...excluded.map((each) => `${hostPort(each.address, each.port)} on ${each.node} is left out. ${each.excluded}`),
  ];
}

/** Describes all names of a host. If many have no healthy instance, only their number is given. */
export function describeVirtualAddresses(addresses: readonly VirtualAddress[]): readonly string[] {
  const others = addresses.filter(({ instances }) => instances?.length !== 0);
  const emptyCount = addresses.length - others.length;
  if (emptyCount <= emptyNamesMax) return addresses.flatMap(describeVirtualAddress);
  return [
    ...others.flatMap(describeVirtualAddress),
    `${count(emptyCount, 'name')} without a healthy instance are not listed. -format=json includes them.`,
  ];
}
