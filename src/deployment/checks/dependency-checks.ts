/** Checks that each service can call its dependencies from the hosts that it gets. */
import { inRange } from '../../lib/index.ts';
import type { Dependency, Project, Service } from '../input/project.ts';
import { hostNames, isActive, type Placement, settingsOf, type Site, sitesOf, type Situation } from '../placement.ts';

export function checkDependencies(
  situation: Situation,
  { service, targets }: Placement,
  all: readonly Placement[],
): void {
  const { request, project, refusals, warnings } = situation;
  for (const dependency of [...service.dependencies, ...undeclaredDependencies(service, project)]) {
    const callee = project.services.get(dependency.name)!;
    const calleeSites =
      all.find((each) => each.service === callee)?.targets ?? sitesOf(situation, callee).filter(isActive);
    const remote = targets.filter(({ host }) => !calleeSites.some((site) => site.host === host));
    if (remote.length === 0 || calleeSites.length === 0 || (callee.isJob && !dependency.isAttached)) continue;
    const obstacles = obstaclesOf(remote[0]!, dependency, calleeSites);
    // A service that already runs apart from its dependency may reach it in a way that the file does not show.
    const isEstablished = request.service !== undefined && remote.every(isActive);
    for (const obstacle of obstacles) {
      const text = `${service.name} on ${hostNames(remote)} cannot reach ${callee.name} on ${hostNames(calleeSites)}, because ${obstacle}`;
      const texts = dependency.isRequired && !isEstablished ? refusals : warnings;
      // One added line often repairs several dependencies, and is then reported once.
      if (!texts.some((each) => each.endsWith(obstacle))) texts.push(text);
    }
  }
}

/** Many files name a service only in a URL. That may be another host with the same name, so it is never required. */
function undeclaredDependencies(caller: Service, { services }: Project): Dependency[] {
  const addresses = addressesOf(caller);
  return [...services.keys()]
    .filter((name) => name !== caller.name && !caller.dependencies.some((each) => each.name === name))
    .filter((name) => mentionsHost(addresses, name))
    .map((name) => ({ name, condition: 'service_started', isRequired: false, restarts: false, isAttached: false }));
}

/** Each result completes a sentence that ends with "because". */
function obstaclesOf(callerSite: Site, dependency: Dependency, calleeSites: readonly Site[]): string[] {
  const [caller, callee] = [callerSite.service, calleeSites[0]!.service];
  const sameHosts = `Give both the same hosts:\n  x-hosts: [${calleeSites.map(({ host }) => host.name).join(', ')}]`;
  if (dependency.isAttached) return [`it uses that container's network, processes or volumes. ${sameHosts}`];
  const obstacles: string[] = [];
  const { dns = [], network_mode: networkMode = '' } = caller.definition;
  const settings = settingsOf(calleeSites[0]!);
  const addresses = addressesOf(caller);
  const usesFullNames = addresses.includes('.consul');

  // The agent listens on a bridge or on a private address of its host, so a public resolver is not the agent.
  const mayUseAgent = inRange([dns].flat()[0] ?? '', 'private');
  // A container in another one's network uses that container's resolver.
  if (!/^(?:service|container):/.test(networkMode) && !mayUseAgent) {
    obstacles.push(`it does not use the agent as its resolver. Add this line to ${caller.name}:\n  dns: 172.17.0.1`);
  }
  if (networkMode === 'host' && !usesFullNames)
    obstacles.push(`short names do not work in the host's network. ${sameHosts}`);
  if (!settings.has('cluster_ports') && !(usesFullNames && callee.definition.ports !== undefined)) {
    const alternative = dependency.isRequired
      ? ', or write "required: false" in depends_on if nothing calls it'
      : ' if it is called';
    obstacles.push(
      `${callee.name} has no cluster port. Add this label with its ports to ${callee.name}${alternative}:\n  SERVICE_CLUSTER_PORTS: "PORT"`,
    );
  }
  for (const { name } of [caller, callee].filter((each) => each.hasOnlyInternalNetworks)) {
    obstacles.push(`all networks of ${name} are internal. Add this entry to its networks:\n  - default`);
  }

  const { container_name: containerName, hostname, networks = {} } = callee.definition;
  const aliases = [containerName, hostname, ...Object.values(networks).flatMap((each) => each?.aliases ?? [])];
  const alias = aliases.find((name) => name !== undefined && name !== callee.name && mentionsHost(addresses, name));
  if (alias !== undefined)
    obstacles.push(`the name ${alias} resolves only on its own host. Call it by this name:\n  ${callee.name}`);
  const ownName = settings.get('name');
  if (ownName !== undefined && mentionsHost(addresses, callee.name)) {
    obstacles.push(
      `SERVICE_NAME keeps the name ${callee.name} on its own host. Replace that label with:\n  SERVICE_ALIAS: ${ownName}`,
    );
  }
  return obstacles;
}

/** Returns the parts of the file in which a service is given the addresses that it calls. */
function addressesOf({ definition: { environment = {}, command = [] }, copiedFiles }: Service): string {
  return [
    ...Object.entries(environment).map(([key, value]) => `${key}=${String(value)}`),
    ...[command].flat().map(String),
    ...copiedFiles.flatMap((file) => ('content' in file ? file.content : [])),
  ].join('\n');
}

/** Finds a name in a URL, before a port, or as the value of a variable such as `DB_HOST`. */
function mentionsHost(text: string, name: string): boolean {
  const word = name.replaceAll(/\W/g, String.raw`\$&`);
  return new RegExp(
    String.raw`(?://|@|(?:HOST|HOSTNAME|SERVER)=)${word}(?![\w.@-]|:[^\d])|(?<![\w./-])${word}:\d`,
  ).test(text);
}

/** nginx and HAProxy resolve a name once, and a container that starts beside its predecessor gets another address. */
export function warnOfRememberedAddresses(situation: Situation, { service, host }: Site): void {
  for (const caller of situation.project.services.values()) {
    const dependency = caller.dependencies.find(({ name }) => name === service.name);
    const addresses = addressesOf(caller);
    if (dependency === undefined || !/nginx|haproxy/.test(caller.image) || /\.consul|resolver/.test(addresses))
      continue;
    if (dependency.restarts && situation.request.service === undefined) continue;
    if (!sitesOf(situation, caller).some((site) => site.host === host && isActive(site))) continue;
    situation.warnings.push(
      `${caller.name} on ${host.name} may remember the address of ${service.name}, which changes. If it calls that short name, restart it, and let it call ${situation.project.name}-${service.name}.virtual.consul instead.`,
    );
  }
}
