/** Derives the labels that give a service its cluster ports. They depend only on that service and its image. */
import { memoize } from '../../../base/lib/index.ts';
import {
  clusterPortsMax,
  isTrue,
  type PortOrigin,
  shortValueLengthMax,
  workerLabel,
} from '../../../host/registrator/index.ts';
import type { ServiceOnHost } from '../placement/service-on-host.ts';
import { allVariablesAt, settingsOf, variablesAt } from '../placement/variables.ts';
import { declaredPortsOf, filePortsOf, publishedPortsOf } from './declared-ports.ts';

export interface ClusterPort {
  readonly port: number;
  readonly isPrivate: boolean;
}

interface Range {
  readonly first: number;
  readonly last: number;
  readonly isPrivate: boolean;
}

type Variable = ReturnType<typeof variablesAt>[number];

/** Matches the keys of the checks that connect to a service's port. */
const portCheckKey = /^check_(?:\d+_)?(?:tcp|http|https|grpc)$/;
const isPortCheck = ({ key, value }: Variable): boolean => portCheckKey.test(key) && isTrue(value);

export function appliesTo({ scope }: Variable, port: number): boolean {
  if (scope.kind === 'range') return port >= scope.from && port <= scope.to;
  return scope.kind === 'all' || (scope.port === String(port) && scope.protocol !== 'udp');
}

/** Whether the ports are left to the derivation. What the user has written wins, even an empty label. */
export const derivesPorts = memoize((serviceOnHost: ServiceOnHost): boolean => {
  const { block, definition, networks, isJob } = serviceOnHost.service;
  if (block === undefined || isJob || (definition.network_mode ?? 'bridge') !== 'bridge') return false;
  if (networks.length > 0 && networks.every(({ driver = 'bridge' }) => driver !== 'bridge')) return false;
  const settings = settingsOf(serviceOnHost);
  // A further port would give a suffix to the name under which a published port is registered.
  const hasOwnRegistration =
    publishedPortsOf(serviceOnHost.service).length > 0 && ['name', 'id', 'port'].some((key) => settings.has(key));
  return (
    !hasOwnRegistration &&
    !isTrue(settings.get('internal') ?? '') &&
    !allVariablesAt(serviceOnHost).some(
      (each) => each.scope.kind === 'all' && (each.key === 'cluster_ports' || ignores(each)),
    )
  );
});

const ignores = ({ key, value, dotted }: Variable): boolean =>
  key === 'ignore' && value !== '' && (!dotted || isTrue(value));

/**
 * Whether the user has shown that the service accepts connections. An exposed port does not show it, because a scheduler
 * often has the image and the settings of a web server.
 */
export function isServer(serviceOnHost: ServiceOnHost): boolean {
  return (
    serviceOnHost.service.definition.ports !== undefined ||
    settingsOf(serviceOnHost).has('cluster_ports') ||
    variablesAt(serviceOnHost).some(isPortCheck)
  );
}

/** Returns the ports of the derived label, and the unpublished ones that exceed its limits. */
export const derivedPortsOf = memoize(
  (serviceOnHost: ServiceOnHost): { listed: readonly ClusterPort[]; omitted: readonly number[] } => {
    if (!derivesPorts(serviceOnHost)) return { listed: [], omitted: [] };
    const exclusions = variablesAt(serviceOnHost).filter(ignores);
    const isWanted = (port: number): boolean => !exclusions.some((each) => appliesTo(each, port));
    const published = publishedPortsOf(serviceOnHost.service).filter(({ port }) => isWanted(port));
    const publishedNumbers = new Set(published.map(({ port }) => port));
    const unpublished = declaredPortsOf(serviceOnHost, 'tcp').filter(
      (port) => isWanted(port) && !publishedNumbers.has(port),
    );
    // The label declares that a fixed host port with another number may be reused by another service. Such a port is
    // registered anyway, so it is listed only if the service would otherwise have no label, and thus no short name.
    const renumbered = new Set(published.flatMap(({ port, isRenumbered }) => (isRenumbered ? port : [])));
    const candidates = [...unpublished, ...[...publishedNumbers].filter((port) => !renumbered.has(port))];
    const listed = (candidates.length > 0 ? candidates : [...renumbered].slice(0, 1))
      .slice(0, clusterPortsMax)
      .map((port) => ({
        port,
        isPrivate: serviceOnHost.service.block!.hasPrivatePorts && !publishedNumbers.has(port),
      }));
    while (formatClusterPorts(listed).length > shortValueLengthMax) listed.pop();
    return { listed, omitted: unpublished.slice(listed.length) };
  },
);

/** Returns what the agent is told about the service's label. */
export function portOriginAt(serviceOnHost: ServiceOnHost): PortOrigin {
  if (derivedPortsOf(serviceOnHost).listed.length === 0) return 'own';
  return serviceOnHost.service.block!.hasPrivatePorts ? 'private' : 'ordinary';
}

/** Compose finds no change if the user writes the label that was derived before, although the agent treats it differently. */
export const hasChangedPortOrigin = (serviceOnHost: ServiceOnHost): boolean =>
  serviceOnHost.containers.some(
    ({ portOrigin = 'unstated' }) => portOrigin !== 'unstated' && portOrigin !== portOriginAt(serviceOnHost),
  );

export function portLabelsOf(serviceOnHost: ServiceOnHost): Readonly<Record<string, string>> {
  const { listed } = derivedPortsOf(serviceOnHost);
  if (listed.length === 0) return {};
  return {
    SERVICE_CLUSTER_PORTS: formatClusterPorts(listed),
    ...checkExemptions(serviceOnHost, listed),
    ...(!isServer(serviceOnHost) && { [workerLabel]: 'true' }),
  };
}

/**
 * A program need not listen on every exposed port, so these ports are exempt from the wait for a port and from
 * `registrator.default_check`. The user's own check for all ports is meant for those in the file, or else for the image's lowest one.
 */
function checkExemptions(
  serviceOnHost: ServiceOnHost,
  listed: readonly ClusterPort[],
): Readonly<Record<string, string>> {
  const variables = variablesAt(serviceOnHost);
  const published = new Set(publishedPortsOf(serviceOnHost.service).map(({ port }) => port));
  const inFile = filePortsOf(serviceOnHost.service);
  const checked = new Set(inFile.length > 0 ? inFile : [Math.min(...listed.map(({ port }) => port))]);
  const general = variables.filter((each) => each.scope.kind === 'all' && isPortCheck(each));
  const labels = [...new Set(['check_tcp', ...general.map(({ key }) => key)])].flatMap((key) => {
    const isMeant = (port: number): boolean =>
      variables.some(
        (each) => each.key === key && appliesTo(each, port) && (checked.has(port) || !general.includes(each)),
      );
    const exempt = listed.filter(({ port }) => !published.has(port) && !isMeant(port));
    const value = key.endsWith('_tcp') ? 'false' : '';
    return rangesOf(exempt).map((range) => [`SERVICE_${formatRange(range)}_${key.toUpperCase()}`, value] as const);
  });
  return Object.fromEntries(labels);
}

/** Returns the port to which a check for all ports applies, if the image has others and the file does not choose. */
export function guessedCheckPortOf(serviceOnHost: ServiceOnHost): number | undefined {
  const ports = derivedPortsOf(serviceOnHost).listed.map(({ port }) => port);
  const hasGeneralCheck = variablesAt(serviceOnHost).some((each) => each.scope.kind === 'all' && isPortCheck(each));
  return hasGeneralCheck && ports.length > 1 && filePortsOf(serviceOnHost.service).length === 0
    ? Math.min(...ports)
    : undefined;
}

function rangesOf(ports: readonly ClusterPort[]): readonly Range[] {
  const ranges: Range[] = [];
  for (const { port, isPrivate } of ports.toSorted((a, b) => a.port - b.port)) {
    const previous = ranges.at(-1);
    if (previous?.last === port - 1 && previous.isPrivate === isPrivate)
      ranges[ranges.length - 1] = { ...previous, last: port };
    else ranges.push({ first: port, last: port, isPrivate });
  }
  return ranges;
}

const formatRange = ({ first, last }: Range): string => (first === last ? String(first) : `${first}-${last}`);

/** Returns a value of `SERVICE_CLUSTER_PORTS`. */
export function formatClusterPorts(ports: readonly ClusterPort[]): string {
  return rangesOf(ports)
    .map((range) => `${formatRange(range)}${range.isPrivate ? '/private' : ''}`)
    .join(',');
}
