/** Plans the real connections that show whether the services reach each other. */
import { groupBy } from '../../views/index.ts';
import type { Call } from '../calls/calls.ts';
import { calledPortsOf, sharesNetwork } from '../calls/cluster-ports.ts';
import { settingsTextOf } from '../calls/mentions.ts';
import { obstaclesOf } from '../calls/obstacles.ts';
import { derivesPorts, isServer } from '../derivation/port-labels.ts';
import { agentImageOf } from '../input/hosts.ts';
import { instancesOf, isActive, type Placement, type Site, type Situation, variablesAt } from '../placement.ts';
import type { ConnectStep, Step } from './step.ts';

/** The number of a service's cluster ports that a probe tries. It bounds the connections to a service with a range of ports. */
const portsMax = 16;

/** Returns the connections that decide the exit code, after all containers run. */
export function finalConnections(situation: Situation, calls: readonly Call[]): readonly ConnectStep[] {
  const isRollout = situation.request.service !== undefined;
  // A rollout has already warned of an obstacle.
  const tested = calls.filter((call) => isTestable(call) && (!isRollout || obstaclesOf(situation, call).length === 0));
  const running = tested.filter(({ from }) => isActive(from));
  if (isRollout) return connectSteps(running, 'warning');
  const optional = running.filter((call) => !mustConnect(call));
  return [...connectSteps(running.filter(mustConnect), 'error'), ...connectSteps(optional, 'unless-refused')];
}

/** `depends_on` may only order the start, and a service need not listen on a derived port. */
const mustConnect = ({ to, usesShortName }: Call): boolean =>
  usesShortName || !derivesPorts(to[0]!) || isServer(to[0]!);

/**
 * Returns the step that compares the ports on which a service listens with its derived ones, if another host may call
 * it. It fails if a service that is needed listens only on other ports.
 */
export function portChecks(
  situation: Situation,
  placements: readonly Placement[],
  calls: readonly Call[],
  site: Site,
): readonly Step[] {
  const { service, host } = site;
  const own = placements.find((each) => each.service === service)!.targets;
  const isRemote = (other: Site): boolean =>
    !own.some((each) => each.host === other.host) && sharesNetwork(other.service, service, situation.project.services);
  if (!derivesPorts(site) || !instancesOf(situation, placements).flat().some(isRemote)) return [];
  const isNeeded = calls.some(({ to, need }) => to[0]!.service === service && need !== 'possible');
  const failure = isNeeded && situation.request.service === undefined ? 'error' : 'warning';
  return [['check_ports', host.name, service.name, agentImageOf(host), failure, calledPortsOf(site).join(',')]];
}

/**
 * Returns the connections that new containers must make and accept while the old ones can still return.
 * @param isReady Whether a called service is already in its final state.
 */
export function replacementProbes(
  situation: Situation,
  calls: readonly Call[],
  { service, host }: Site,
  isReady: (sites: readonly Site[]) => boolean,
): readonly Step[] {
  if (situation.request.service !== undefined) return [];
  const tested = calls.filter((call) => isTestable(call) && mustConnect(call));
  const outgoing = tested.filter(({ from, to }) => from.service === service && from.host === host && isReady(to));
  const incoming = tested.find(({ to }) => to[0]!.service === service);
  // A caller's connection could reach an old container, so the new one connects to its own address.
  const hasOwnAddress = incoming !== undefined && service.definition.network_mode === undefined;
  const ownPorts = hasOwnAddress ? calledPortsOf(incoming.to[0]!).slice(0, portsMax) : [];
  const targets = [...outgoing.flatMap(targetsOf), ...(ownPorts.length > 0 ? [`:${ownPorts.join(',')}`] : [])];
  return targets.length > 0 ? [['connect', host.name, service.name, agentImageOf(host), 'error', ...targets]] : [];
}

/** Returns the connections that are tested after a return to the old containers of a service on one host. */
export function returnProbes(situation: Situation, calls: readonly Call[], { service, host }: Site): readonly Step[] {
  const affected = calls.filter(
    ({ from, to }) =>
      ((from.service === service && from.host === host) || to[0]!.service === service) && to.some(isActive),
  );
  return finalConnections(situation, affected).map(([kind, caller, name, image, , ...targets]): Step => [
    'on_return',
    kind,
    caller,
    name,
    image,
    'warning',
    ...targets,
  ]);
}

/** A job has shown its calls by completing, and an operator has taken a service in maintenance mode out on purpose. */
function isTestable(call: Call): boolean {
  const isInMaintenance = call.to.every(({ containers }) => containers.some((each) => each.isInMaintenance));
  return (
    call.need !== 'possible' &&
    !call.isAttached &&
    !call.from.service.isJob &&
    !isInMaintenance &&
    targetsOf(call).length > 0
  );
}

function connectSteps(calls: readonly Call[], failure: ConnectStep[4]): ConnectStep[] {
  return [...groupBy(calls, ({ from }) => `${from.host.name} ${from.service.name}`).values()].map((all) => {
    const { host, service } = all[0]!.from;
    return ['connect', host.name, service.name, agentImageOf(host), failure, ...all.flatMap(targetsOf)];
  });
}

/** Each port that the caller names must accept a connection. Without one, any cluster port may, because some are optional. */
function targetsOf(call: Call): readonly string[] {
  const name = dialedName(call);
  if (name === undefined) return [];
  if (call.ports.length > 0) return call.ports.map((port) => `${name}:${port}`);
  const ports = calledPortsOf(call.to[0]!).slice(0, portsMax);
  if (ports.length > 0) return [`${name}:${ports.join(',')}`];
  return call.usesShortName ? [name] : [];
}

/** Returns the short name, or else the full name that the caller has, if the short one cannot work and is not used. */
function dialedName({ from, to, usesShortName }: Call): string | undefined {
  const { name, project } = to[0]!.service;
  const ownNames = variablesAt(to[0]!).flatMap(({ key, value }) => (key === 'name' ? value.split(/\s*,\s*/) : []));
  if (usesShortName || (ownNames.length === 0 && from.service.definition.network_mode !== 'host')) return name;
  const names = ownNames.length > 0 ? ownNames : [`${project}-${name}`];
  const words = settingsTextOf(from.service).split(/[^\w.-]+/);
  return words.find((word) => names.some((each) => word.startsWith(`${each}.virtual.`)));
}
