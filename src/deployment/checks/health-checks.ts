/** Warns about the check labels that cannot take a failed service out of DNS. */
import {
  describeIneffectiveCommands,
  describeUnregisteredChecks,
  isTrue,
  requestsIgnoring,
} from '../../host/registrator/index.ts';
import type { Placement } from '../decisions/placement/placement.ts';
import type { Site } from '../decisions/placement/sites.ts';
import { allVariablesAt, settingsOf, variablesAt } from '../decisions/placement/variables.ts';
import { declaredPortsOf } from '../decisions/ports/declared-ports.ts';
import { derivedPortsOf, derivesPorts } from '../decisions/ports/port-labels.ts';
import type { Situation } from '../input/situation.ts';
import { type Findings, warning } from './finding.ts';

export function* warnOfIneffectiveChecks({ request }: Situation, placements: readonly Placement[]): Findings {
  // A task or a job often inherits the labels of a server, and is not meant to be checked.
  if (request.isTask === true) return;
  for (const site of placements.flatMap(({ targets }) => targets)) {
    if (site.service.isJob || isIgnored(site)) continue;
    const variables = allVariablesAt(site);
    const messages = [
      ...(mayBeRegistered(site) ? [] : describeUnregisteredChecks(variables, portAdviceFor(site))),
      ...describeIneffectiveCommands(variables),
    ];
    for (const message of messages) yield warning(`${site.service.name}: ${message}`);
  }
}

function portAdviceFor(site: Site): string {
  if (derivesPorts(site)) return 'add "expose: [PORT]"';
  return `add the label ${site.service.definition.network_mode === 'host' ? 'SERVICE_PORT' : 'SERVICE_CLUSTER_PORTS'}=PORT`;
}

function isIgnored(site: Site): boolean {
  return requestsIgnoring(variablesAt(site).findLast(({ key, scope }) => key === 'ignore' && scope.kind === 'all'));
}

/** Returns true if the answer depends on the agent's settings, or on an image that has not been inspected. */
function mayBeRegistered(site: Site): boolean {
  const { definition, image, networks } = site.service;
  const settings = settingsOf(site);
  if (!site.host.images.has(image) || (definition.ports ?? []).length > 0) return true;
  if (settings.has('port') || settings.has('cluster_ports') || isTrue(settings.get('register') ?? '')) return true;
  if (Object.keys(definition.labels ?? {}).some((label) => label.startsWith('traefik.'))) return true;
  if (derivedPortsOf(site).listed.length > 0) return true;
  const registersExposedPorts =
    (definition.network_mode ?? 'bridge') !== 'bridge' ||
    networks.some(({ driver = 'bridge' }) => driver !== 'bridge') ||
    variablesAt(site).some(({ key, value }) => key === 'internal' && isTrue(value)) ||
    site.containers.some(({ isRegistered }) => isRegistered);
  return registersExposedPorts && declaredPortsOf(site, 'tcp').length + declaredPortsOf(site, 'udp').length > 0;
}
