/** Decides how certain it is that a call is needed. */
import type { Situation } from '../../input/situation.ts';
import { isStartedOrCreated, type Site, siteOf } from '../placement/sites.ts';
import type { Ground } from '../severity.ts';
import { type Call, callsFromHost } from './calls.ts';
import type { Path } from './paths.ts';

/** A guess about a call is only a hint while both services stay as they are, because nothing can get worse. */
export function groundOfCall(situation: Situation, { from, to, need }: Pick<Call, 'from' | 'to' | 'need'>): Ground {
  if (need !== 'named') return need === 'declared' ? 'declared' : 'hint';
  const isSeparated = isStartedOrCreated(siteOf(to[0]!.service, from.host));
  return !isSeparated && [from, ...to].every((site) => staysUnchanged(situation, site)) ? 'hint' : 'guess';
}

function staysUnchanged({ request, phase }: Situation, site: Site): boolean {
  const { service, containers } = site;
  // Compose compares only the deployed services with their containers, and only after the preparation.
  const isCompared = phase !== 'preparation' && (request.service ?? service.name) === service.name;
  const hasRun = isStartedOrCreated(site) || containers.some(({ exitCode }) => exitCode === 0);
  return hasRun && !(isCompared && containers.some(({ isOutdated }) => isOutdated));
}

export function groundOfPath({ from, to }: Path, calls: readonly Call[]): Ground {
  const callees = new Set(to.map(({ service }) => service));
  const needsPath = (call: Call): boolean => call.need === 'declared' && callees.has(call.to[0]!.service);
  return callsFromHost(calls, from).some(needsPath) ? 'declared' : 'guess';
}
