/** Finds the reasons in a Compose file why a call between hosts cannot work. */
import type { Service } from '../input/project.ts';
import { hostsLine, settingsOf, type Situation } from '../placement.ts';
import { type Call, clusterPortsOf, mayUseAgent } from './calls.ts';
import { inlineConfigsOf, mentionsOf, settingsTextOf } from './mentions.ts';

/** Each result completes a sentence that ends with "because". */
export function obstaclesOf(situation: Situation, call: Call): readonly string[] {
  const [caller, callee] = [call.from.service, call.to[0]!.service];
  const sameHosts = `Give both the same hosts:\n  ${hostsLine(call.to)}`;
  if (call.isAttached) return [`it uses that container's network, processes or volumes. ${sameHosts}`];
  const obstacles: string[] = [];
  const settings = settingsOf(call.to[0]!);
  const addresses = `${settingsTextOf(caller)}\n${inlineConfigsOf(caller)}`;
  const usesOnlyFullNames = addresses.includes('.consul') && !call.usesShortName;

  if (!mayUseAgent(situation, call.from)) {
    obstacles.push(`it does not use the agent as its resolver. Add this line to ${caller.name}:\n  dns: 172.17.0.1`);
  }
  if (caller.definition.network_mode === 'host' && !usesOnlyFullNames)
    obstacles.push(`short names do not work in the host's network. ${sameHosts}`);
  if (!settings.has('cluster_ports') && !(usesOnlyFullNames && callee.definition.ports !== undefined)) {
    const alternative = {
      declared: ', or write "required: false" in depends_on if nothing calls it',
      named: ', or list it in depends_on with "required: false" if nothing calls it',
      possible: ' if it is called',
    }[call.need];
    obstacles.push(
      `${callee.name} has no cluster port. Add this label with its ports to ${callee.name}${alternative}:\n  SERVICE_CLUSTER_PORTS: "${call.ports.join(',') || 'PORT'}"`,
    );
  }
  obstacles.push(...unlistedPorts(call));
  for (const { name } of [caller, callee].filter(hasOnlyInternalNetworks)) {
    obstacles.push(`all networks of ${name} are internal. Add this entry to its networks:\n  - default`);
  }

  const alias = aliasesOf(callee).find((name) => name !== callee.name && mentionsOf(addresses, name).length > 0);
  if (alias !== undefined)
    obstacles.push(`the name ${alias} resolves only on its own host. Call it by this name:\n  ${callee.name}`);
  const ownName = settings.get('name');
  if (ownName !== undefined && call.usesShortName) {
    obstacles.push(
      `SERVICE_NAME keeps the name ${callee.name} on its own host. Replace that label with:\n  SERVICE_ALIAS: ${ownName}`,
    );
  }
  return obstacles;
}

/** A service with one port receives the calls to any port. One with several refuses the others. */
function unlistedPorts({ to, ports }: Call): string[] {
  const { name, definition } = to[0]!.service;
  const listed = clusterPortsOf(to[0]!);
  const missing = ports.filter(
    (port) => !listed.includes(port) && !definition.ports?.some(({ target }) => target === port),
  );
  if (listed.length < 2 || missing.length === 0) return [];
  return [
    `it calls port ${missing[0]}, which is not a cluster port of ${name}. Give ${name} this label:\n  SERVICE_CLUSTER_PORTS: "${[...listed, ...missing].join(',')}"`,
  ];
}

const hasOnlyInternalNetworks = ({ networks }: Service): boolean =>
  networks.length > 0 && networks.every(({ internal }) => internal);

/** Returns the names that Docker resolves to a service's containers on their own host. */
export function aliasesOf({
  definition: { container_name: containerName, hostname, networks = {} },
}: Service): string[] {
  const aliases = Object.values(networks).flatMap((each) => each?.aliases ?? []);
  return [containerName, hostname, ...aliases].filter((name) => name !== undefined);
}
