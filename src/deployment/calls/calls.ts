/** Lists the calls between hosts that a Compose file says its services need. */
import { inRange } from '../../lib/index.ts';
import { parsePortList } from '../../registrator/index.ts';
import type { Service } from '../input/project.ts';
import { isActive, type Placement, settingsOf, type Site, sitesOf, type Situation } from '../placement.ts';
import { inlineConfigsOf, type Mention, mentionsOf, settingsTextOf } from './mentions.ts';

export interface Call {
  readonly from: Site;
  /** The instances of the called service. None of them is on the caller's host. */
  readonly to: readonly Site[];
  /**
   * Why the caller needs it: a required entry of `depends_on`, or a host name in a variable or the command. An optional
   * entry, a name that only an inline config has, or a variable that is meant for another service, is `possible`.
   */
  readonly need: 'declared' | 'named' | 'possible';
  /** Whether the caller uses the other container's network, processes or volumes. */
  readonly isAttached: boolean;
  /** Whether the caller's settings have the service's short name. */
  readonly usesShortName: boolean;
  /** The TCP ports that the caller's variables and command have with that name. */
  readonly ports: readonly number[];
}

export function findCalls(situation: Situation, placements: readonly Placement[]): readonly Call[] {
  const { project } = situation;
  if (project.isExcerpt) return [];
  const placed = new Map(placements.map(({ service, targets }) => [service, targets]));
  const instances = [...project.services.values()].map(
    (service) => placed.get(service) ?? sitesOf(situation, service).filter(isActive),
  );
  return placements.flatMap(({ service: caller, targets }) => {
    const [settings, configs] = [settingsTextOf(caller), inlineConfigsOf(caller)];
    return instances.flatMap((to): Call[] => {
      const callee = to[0]?.service;
      const remote = targets.filter(({ host }) => !to.some((site) => site.host === host));
      if (callee === undefined || remote.length === 0) return [];
      const dependency = caller.dependencies.find(({ name }) => name === callee.name);
      const isAttached = dependency?.isAttached ?? false;
      const mentions = mentionsOf(settings, callee.name).filter((each) => !isUdp(callee, each));
      const usesShortName = mentions.length > 0 || mentionsOf(configs, callee.name).length > 0;
      if ((dependency === undefined && !usesShortName) || (callee.isJob && !isAttached)) return [];
      const isNamed = dependency === undefined && mentions.length > 0;
      const need = dependency?.isRequired === true ? 'declared' : isNamed ? 'named' : 'possible';
      const ports = [...new Set(mentions.flatMap(({ port }) => port ?? []))];
      return remote.map((from) => ({ from, to, need, isAttached, usesShortName, ports }));
    });
  });
}

/** Calls by name carry only TCP, so no connection can show whether such a port works. */
function isUdp({ definition: { ports = [], expose = [] } }: Service, { port }: Mention): boolean {
  const declared = [...ports.map(({ target, protocol = 'tcp' }) => `${target}/${protocol}`), ...expose.map(String)];
  return declared.includes(`${port}/udp`) && !declared.includes(`${port}/tcp`);
}

export function clusterPortsOf(site: Site): readonly number[] {
  const entries = (settingsOf(site).get('cluster_ports') ?? '').split(/[\s,]+/);
  return parsePortList(entries).flatMap(({ port, protocol }) => (protocol === 'tcp' ? port : []));
}

/** A container in another one's network uses that container's resolver. */
const sharesNetwork = ({ definition }: Service): boolean =>
  /^(?:service|container):/.test(definition.network_mode ?? '');

/** Whether the service leaves the choice of its resolver to the Docker daemon. */
export function needsDefaultResolver(service: Service): boolean {
  return !sharesNetwork(service) && [service.definition.dns ?? []].flat().length === 0;
}

/** The agent listens on a bridge or on a private address of its host, so a public resolver is not the agent. */
export function mayUseAgent({ phase }: Situation, { service, host }: Site): boolean {
  if (needsDefaultResolver(service)) return host.hasAgentAsResolver ?? phase === 'preparation';
  return sharesNetwork(service) || inRange([service.definition.dns].flat()[0]!, 'private');
}
