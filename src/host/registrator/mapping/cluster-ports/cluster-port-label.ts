/** Handles `SERVICE_CLUSTER_PORTS`, which opens ports that are not published to the members of the datacenter. */
import type { Variable, Variables } from '../../labels/parse.ts';
import { clusterPortsMax } from '../../container/per-container-limits.ts';
import type { ContainerNotes } from '../../container/container-notes.ts';
import { labelSetting } from '../decisions.ts';
import type { SkipReason } from '../skips.ts';
import { type ContainerPort, parsePortList, portMatcher, sortPorts } from '../../container/container-port.ts';

export interface ClusterPortLabel extends Pick<Variable, 'source'> {
  /** The valid TCP ports. There is at least one. */
  readonly ports: readonly ContainerPort[];
  /** Returns whether a port is listed with the suffix `/private`. That entry wins if there is also one without it. */
  readonly isPrivate: (port: ContainerPort) => boolean;
  /** It is set if the user has not written the label (derived-ports.ts). */
  readonly derived?: {
    /** Returns whether no other machine can reach a port's bindings with IPv4. */
    readonly staysOnHost: (port: ContainerPort) => boolean;
  };
}

const privateSuffix = /\/private$/i;

interface ClusterPortEntry {
  readonly text: string;
  /** The ports of any protocol. A range is cut off just above the limit, and an invalid entry has none. */
  readonly ports: readonly ContainerPort[];
  readonly isPrivate: boolean;
}

/** Splits the label's value, such as `5432/private,9187`, into its entries. */
export function parseClusterPortEntries(value: string): readonly ClusterPortEntry[] {
  return value
    .split(/[\s,]+/)
    .filter((text) => text !== '')
    .map((text) => ({
      text,
      ports: parsePortList([text.replace(privateSuffix, '')], clusterPortsMax + 1),
      isPrivate: privateSuffix.test(text),
    }));
}

/** Reads the label, and adds a note for each entry that is ignored. */
export function readClusterPortLabel(variables: Variables, notes: ContainerNotes): ClusterPortLabel | undefined {
  for (const { key, scope, source } of variables.all()) {
    if (key !== 'cluster_ports' || scope.kind === 'all') continue;
    notes.add(`${source}: ignored; list the container's ports in one label, such as SERVICE_CLUSTER_PORTS=5432,9187`);
  }
  const variable = variables.for(undefined).nonEmpty('cluster_ports');
  if (variable === undefined) return undefined;
  const { source } = variable;
  const listed = parseClusterPortEntries(variable.value).filter(({ text, ports }) => {
    const protocol = ports[0]?.protocol;
    if (protocol !== 'tcp') notes.add(`${source}: ${whyIgnored(text, protocol)}`);
    return protocol === 'tcp';
  });
  const ports = sortPorts(listed.flatMap((entry) => entry.ports));
  const isPrivate = portMatcher(listed.flatMap((entry) => (entry.isPrivate ? entry.ports : [])));
  if (ports.length > clusterPortsMax) notes.add(`${source}: only the lowest ${clusterPortsMax} ports are used`);
  return ports.length === 0 ? undefined : { source, isPrivate, ports: ports.slice(0, clusterPortsMax) };
}

function whyIgnored(entry: string, protocol: string | undefined): string {
  if (protocol === undefined)
    return `"${entry}" is not a port number, and is ignored; use the container's ports, such as 5432,9187`;
  if (protocol === 'udp' || protocol === 'sctp')
    return `${entry} is ignored, because cluster ports carry only TCP; publish the port instead`;
  return `"${entry}" has an unknown suffix, and is ignored; write a port such as 5432 or 5432/private`;
}

/**
 * Suggests the label first for a port that is not published. Calls by name need no fixed host port, so the suggestion to
 * publish it lets Docker choose one.
 * @param label The label that the container has already. Its private ports stay private.
 */
export function withClusterPortAdvice(
  why: SkipReason,
  { port }: ContainerPort,
  label: ClusterPortLabel | undefined,
): SkipReason {
  const listed = label?.ports.map((each) => (label.isPrivate(each) ? `${each.port}/private` : each.port)) ?? [];
  const value = [...listed, port].join(',');
  return {
    ...why,
    hint: `set SERVICE_CLUSTER_PORTS=${value} to open it to the cluster only; or ${why.hint}`,
    set: [
      labelSetting('SERVICE_CLUSTER_PORTS', value, 'opens the port to the cluster only'),
      ...why.set.map((setting) => (setting.what === 'port' ? { ...setting, value: '' } : setting)),
    ],
  };
}
