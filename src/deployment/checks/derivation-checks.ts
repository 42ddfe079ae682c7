/** Names what works on one host, and what the derivation cannot carry to several. */
import { mayUseAgent } from '../calls/calls.ts';
import { sharesNetwork } from '../calls/cluster-ports.ts';
import { describeLanRoute } from '../calls/default-route.ts';
import { inlineConfigsOf, mentionsOf, settingsTextOf, udpMentionsOf } from '../calls/mentions.ts';
import { aliasesOf, resolverLine } from '../calls/obstacles.ts';
import { derivesResolver } from '../derivation/additions.ts';
import { declaredPortsOf } from '../derivation/declared-ports.ts';
import { derivedPortsOf, guessedCheckPortOf } from '../derivation/port-labels.ts';
import { blockKey } from '../input/block.ts';
import {
  hostNames,
  hostsLine,
  instancesOf,
  type Placement,
  settingsOf,
  type Site,
  type Situation,
} from '../placement.ts';
import { findingsOf, groundOfCall, isError } from '../severity.ts';

/** The number of ports that a message lists. */
const listedMax = 5;

/** Callers on hosts that have no instance of a service on one of their networks. */
interface Separation {
  readonly from: readonly Site[];
  readonly to: readonly Site[];
}

export function checkBlock(situation: Situation): void {
  const {
    request,
    project: { block, ownBlockErrors, services },
    refusals,
  } = situation;
  // If a service needs the default hosts, the value was meant to be the block.
  const needsBlock =
    request.service === undefined &&
    [...services.values()].some(({ hosts, replicas }) => hosts === undefined && replicas > 0);
  if (needsBlock) refusals.push(...ownBlockErrors);
  else if (ownBlockErrors.length > 0) {
    findingsOf(situation, 'guess').push(
      `${blockKey} is taken for your own extension, so no resolver, port or file is derived. If that is right, give it another name. Otherwise, correct it: ${ownBlockErrors[0]}`,
    );
  }
  if (block === undefined) return;
  refusals.push(...block.errors);
  for (const { name } of [...services.values()].filter(({ definition }) => blockKey in definition))
    refusals.push(`${name} has the block ${blockKey}, which belongs at the top level. Give the service "x-hosts".`);
}

/** Checks that the preparation has found what the additions need. */
export function checkDerivable({ workstation, refusals }: Situation, placements: readonly Placement[]): void {
  for (const { service, host } of placements.flatMap(({ targets }) => targets)) {
    const lacksResolver = derivesResolver(service) && host.resolverAddress === undefined;
    const lacksCopies = service.mounts.some(({ isCopied }) => isCopied) && host.copies === undefined;
    if (!lacksResolver && !lacksCopies) continue;
    refusals.push(
      `A container of the agent's image could not read ${lacksResolver ? "the address of Docker's default bridge" : 'the copied files'} on ${host.name}. Find the cause with:\n  ${workstation.hostCommand} cli -host=${host.name} doctor`,
    );
  }
}

/** The lowest port may belong to a helper, such as Erlang's port mapper in the image of RabbitMQ. */
export function warnOfCheckedPort({ warnings }: Situation, { service, targets: [site] }: Placement): void {
  const checked = site && guessedCheckPortOf(site);
  if (site === undefined || checked === undefined) return;
  const others = derivedPortsOf(site)
    .listed.flatMap(({ port }) => (port === checked ? [] : port))
    .sort((a, b) => a - b);
  warnings.push(
    `The check of ${service.name} tests port ${checked}, which is the lowest of its image, and not ${formatPorts(others)}. Name the port that its callers use:\n  expose: [PORT]`,
  );
}

export function checkSeparations(situation: Situation, placements: readonly Placement[]): void {
  const { project } = situation;
  if (project.block === undefined || project.isExcerpt) return;
  const instances = instancesOf(situation, placements);
  for (const { service, targets } of placements) {
    for (const to of instances) {
      const from = targets.filter(({ host }) => !to.some((site) => site.host === host));
      const callee = to[0]?.service;
      if (callee === undefined || callee.isJob || from.length === 0) continue;
      if (!sharesNetwork(service, callee, project.services)) continue;
      checkLocalNames(situation, { from, to });
      checkUdp(situation, { from, to });
      checkDefaultRoute(situation, { from, to });
      if (isNew({ from, to })) warnOfLimits(situation, { from, to });
    }
  }
}

/** An image or a mounted file may have a call that the script cannot see. That is worth a warning when the hosts change. */
const isNew = ({ from, to }: Separation): boolean => [...from, ...to].some(({ containers }) => containers.length === 0);

const textOf = ({ service }: Site): string => `${settingsTextOf(service)}\n${inlineConfigsOf(service)}`;

/** A variable may be meant for another service, so only a dependency makes the call certain. */
function findingsFor(situation: Situation, { from, to }: Separation): string[] {
  const dependency = from[0]!.service.dependencies.find(({ name }) => name === to[0]!.service.name);
  const need = dependency === undefined ? 'named' : dependency.isRequired ? 'declared' : 'possible';
  const isRefused = from.some((site) => isError(situation, groundOfCall(situation, { from: site, to, need })));
  return isRefused ? situation.refusals : situation.warnings;
}

function checkLocalNames(situation: Situation, separation: Separation): void {
  const { from, to } = separation;
  const [caller, callee] = [from[0]!.service, to[0]!.service];
  const linked = (caller.definition.links ?? []).flatMap((link) => {
    const [name, alias] = link.split(':');
    return name === callee.name ? (alias ?? []) : [];
  });
  const addresses = Object.values(callee.definition.networks ?? {}).flatMap((each) => each?.ipv4_address ?? []);
  const names = [...new Set([...aliasesOf(callee), ...linked, ...addresses])].filter(
    (name) => !situation.project.services.has(name),
  );
  const remedy = `Use the name ${callee.name} instead, or give ${caller.name} the same hosts:\n  ${hostsLine(to)}`;
  const used = names.find((name) => mentionsOf(textOf(from[0]!), name).length > 0);
  if (used !== undefined) {
    findingsFor(situation, separation).push(
      `${caller.name} on ${hostNames(from)} calls ${used}, which leads to ${callee.name} only on ${hostNames(to)}. ${remedy}`,
    );
  }
}

function checkDefaultRoute(situation: Situation, { from, to }: Separation): void {
  const site = from[0]!;
  const obstacle = derivesResolver(site.service) ? describeLanRoute(site) : undefined;
  if (obstacle === undefined || [...situation.refusals, ...situation.warnings].some((text) => text.endsWith(obstacle)))
    return;
  findingsOf(situation, groundOfCall(situation, { from: site, to, need: 'named' })).push(
    `${site.service.name} on ${hostNames(from)} and ${to[0]!.service.name} on ${hostNames(to)} cannot call each other by name, because ${obstacle}`,
  );
}

function checkUdp(situation: Situation, separation: Separation): void {
  const { from, to } = separation;
  const [caller, callee] = [from[0]!.service, to[0]!.service];
  const [udp, tcp] = [declaredPortsOf(to[0]!, 'udp'), declaredPortsOf(to[0]!, 'tcp')];
  const text = textOf(from[0]!);
  const isCalled =
    udpMentionsOf(text, callee.name).length > 0 ||
    mentionsOf(text, callee.name).some(({ port }) =>
      port === undefined ? udp.length > 0 && tcp.length === 0 : udp.includes(port) && !tcp.includes(port),
    );
  // Many images expose a UDP port beside their main one, such as for HTTP/3 or syslog.
  const mayBeCalled =
    tcp.length === 0 ||
    mentionsOf(text, callee.name).length > 0 ||
    caller.dependencies.some(({ name }) => name === callee.name);
  if (isCalled) {
    findingsFor(situation, separation).push(
      `${caller.name} on ${hostNames(from)} sends UDP to ${callee.name}, but calls between hosts carry only TCP. Give ${caller.name} the same hosts:\n  ${hostsLine(to)}`,
    );
  } else if (udp.length > 0 && mayBeCalled && isNew(separation)) {
    situation.warnings.push(
      `Only the containers on ${hostNames(to)} reach ${callee.name} by name on UDP port ${formatPorts(udp)}, because calls between hosts carry only TCP. A service that sends to it needs this line:\n  ${hostsLine(to)}`,
    );
  }
}

const formatPorts = (ports: readonly number[]): string =>
  ports.slice(0, listedMax).join(', ') + (ports.length > listedMax ? ` and ${ports.length - listedMax} more` : '');

function warnOfLimits(situation: Situation, { from, to }: Separation): void {
  const { warnings } = situation;
  const [caller, { name }] = [from[0]!.service, to[0]!.service];
  const { omitted } = derivedPortsOf(to[0]!);
  if (omitted.length > 0) {
    warnings.push(
      `${name} declares more ports than its label can list, so other hosts cannot reach port ${formatPorts(omitted)}. List those that they call in this label:\n  SERVICE_CLUSTER_PORTS: "${omitted[0]}/private"`,
    );
  }
  const ownName = settingsOf(to[0]!).get('name');
  if (ownName !== undefined && caller.dependencies.some((each) => each.name === name)) {
    warnings.push(
      `SERVICE_NAME keeps the name ${name} on its own host. If another host calls it, replace that label with:\n  SERVICE_ALIAS: ${ownName}`,
    );
  }
  for (const site of from.filter((each) => caller.definition.dns !== undefined && !mayUseAgent(situation, each))) {
    warnings.push(
      `The "dns" of ${caller.name} does not resolve the services on other hosts. If it calls one, remove that setting, or put the agent first:\n  ${resolverLine(site)}`,
    );
  }
}
