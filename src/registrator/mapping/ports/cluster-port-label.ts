/** Handles `SERVICE_CLUSTER_PORTS`, which opens ports that are not published to the members of the datacenter. */
import type { Variable, Variables } from '../../labels/parse.ts';
import { clusterPortsMax } from '../../per-container-limits.ts';
import type { ContainerNotes } from '../container-notes.ts';
import { labelSetting, type Skipped } from '../decisions.ts';
import { type ContainerPort, parsePortList, sortPorts } from './container-port.ts';

export interface ClusterPortLabel extends Pick<Variable, 'source'> {
  /** The valid TCP ports. There is at least one. */
  readonly ports: readonly ContainerPort[];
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
  const entries = variable.value.split(/[\s,]+/).filter((entry) => entry !== '');
  const listed = entries.flatMap((entry) => {
    const ports = parsePortList([entry], clusterPortsMax + 1);
    if (ports[0]?.protocol === 'tcp') return ports;
    notes.add(
      ports.length === 0
        ? `${source}: "${entry}" is not a port number, and is ignored; use the container's ports, such as 5432,9187`
        : `${source}: ${entry} is ignored, because cluster ports carry only TCP; publish the port instead`,
    );
    return [];
  });
  const ports = sortPorts(listed);
  if (ports.length > clusterPortsMax) notes.add(`${source}: only the lowest ${clusterPortsMax} ports are used`);
  return ports.length === 0 ? undefined : { source, ports: ports.slice(0, clusterPortsMax) };
}

/**
 * Suggests the label first for a port that is not published. Calls by name need no fixed host port, so the suggestion to
 * publish it lets Docker choose one.
 * @param listed The ports that the label has already.
 */
export function withClusterPortAdvice(
  why: Omit<Skipped, 'port'>,
  { port }: ContainerPort,
  listed: readonly ContainerPort[],
): Omit<Skipped, 'port'> {
  const value = [...listed.map((each) => each.port), port].join(',');
  return {
    ...why,
    hint: `set SERVICE_CLUSTER_PORTS=${value} to open it to the cluster only; or ${why.hint}`,
    set: [
      labelSetting('SERVICE_CLUSTER_PORTS', value, 'opens the port to the cluster only'),
      ...why.set.map((setting) => (setting.what === 'port' ? { ...setting, value: '' } : setting)),
    ],
  };
}
