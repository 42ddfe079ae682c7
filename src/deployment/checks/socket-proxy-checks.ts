/** Finds the services that a proxy would lose, because it reads the Docker socket of another host. */
import { groupBy } from '../../views/index.ts';
import { mentionsOf, settingsTextOf } from '../calls/mentions.ts';
import { declaredPortsOf } from '../derivation/declared-ports.ts';
import type { Container, Host } from '../input/hosts.ts';
import type { Service } from '../input/project.ts';
import { hostNames, hostsLine, instancesOf, type Placement, type Site, type Situation } from '../placement.ts';
import { findingsOf } from '../severity.ts';

interface ProxyKind {
  /** Matches the proxy's name, image or command. */
  readonly program: RegExp;
  readonly hasRoute: (service: Service) => boolean;
}

const labelsOf = ({ definition }: Service): ReadonlyMap<string, string> =>
  new Map(Object.entries(definition.labels ?? {}).map(([key, value]) => [key, String(value)]));
const hasLabel = (service: Service, key: RegExp): boolean =>
  [...labelsOf(service).keys()].some((each) => key.test(each));

const traefik: ProxyKind = {
  program: /traefik|--providers\.docker/i,
  hasRoute: (service) => hasLabel(service, /^traefik\./) && labelsOf(service).get('traefik.enable') !== 'false',
};
const kinds: readonly ProxyKind[] = [
  traefik,
  { program: /caddy/i, hasRoute: (service) => hasLabel(service, /^caddy(?:_\d+)?(?:\.|$)/) },
  {
    program: /nginx-proxy(?!-companion)|docker-gen/i,
    hasRoute: ({ definition: { environment } }) =>
      Boolean(environment?.VIRTUAL_HOST ?? environment?.VIRTUAL_HOST_MULTIPORTS),
  },
];

const hasSocket = ({ mounts }: Service | Container): boolean =>
  mounts.some(({ source }) => /\/(?:docker|podman)\.sock$|^(?:\/var)?\/run\/?$/.test(source));

export function checkSocketProxies(situation: Situation, placements: readonly Placement[]): void {
  const instances = instancesOf(situation, placements).filter((sites) => sites.length > 0);
  const isPlaced = (sites: readonly Site[]): boolean => placements.some(({ targets }) => targets === sites);
  for (const kind of kinds) {
    const proxies = proxiesOf(kind, instances);
    for (const sites of instances.filter((each) => kind.hasRoute(each[0]!.service) && !proxies.includes(each))) {
      if (proxies.length === 0)
        checkForeignProxy(
          situation,
          kind,
          placements.find(({ targets }) => targets === sites),
        );
      else if ([sites, ...proxies].some(isPlaced)) checkOwnProxy(situation, kind, proxies, sites);
    }
  }
}

/** Whether the project or the host has a Traefik that reads the socket. It dials the container itself. */
export function hasSocketTraefik(situation: Situation, { host }: Site): boolean {
  const instances = [...situation.project.services.values()].map((service) => [{ service, host, containers: [] }]);
  return proxiesOf(traefik, instances).length > 0 || host.containers.some((each) => isProxyContainer(traefik, each));
}

const isProxyContainer = ({ program }: ProxyKind, container: Container): boolean =>
  container.status === 'running' && hasSocket(container) && program.test(`${container.service} ${container.image}`);

/** Another service may filter the socket for the proxy. One with an image of its own is known by its published ports. */
function proxiesOf({ program }: ProxyKind, instances: readonly (readonly Site[])[]): readonly (readonly Site[])[] {
  const withSocket = instances.map((sites) => sites[0]!.service).filter(hasSocket);
  const usesSocket = (service: Service): boolean =>
    withSocket.some(
      ({ name }) =>
        name === service.name ||
        service.dependencies.some((each) => each.name === name) ||
        mentionsOf(settingsTextOf(service), name).length > 0,
    );
  const isProxy = (service: Service): boolean => {
    const { name, image, definition } = service;
    if (program.test(JSON.stringify([name, image, definition.entrypoint, definition.command])))
      return usesSocket(service) && (hasSocket(service) || definition.ports !== undefined);
    return hasSocket(service) && (definition.ports ?? []).some(({ target }) => target === 80 || target === 443);
  };
  return instances.filter((sites) => isProxy(sites[0]!.service));
}

function checkOwnProxy(
  situation: Situation,
  kind: ProxyKind,
  proxies: readonly (readonly Site[])[],
  sites: readonly Site[],
): void {
  const { service } = sites[0]!;
  const isApart = (from: readonly Site[]) => (site: Site) => !from.some(({ host }) => host === site.host);
  const hasOwnRoute = (proxy: readonly Site[]): boolean =>
    mentionsOf([...labelsOf(proxy[0]!.service).values()].join('\n'), service.name).length > 0;
  if (proxies.some(hasOwnRoute)) return;
  const proxy = proxies.find((each) => !each.some(isApart(sites))) ?? proxies[0]!;
  const [blind, unseen] = [proxy.filter(isApart(sites)), sites.filter(isApart(proxy))];
  const { name } = proxy[0]!.service;
  const lines = kind === traefik ? traefikLabelsFor(sites[0]!) : [];
  const labels =
    lines.length === 0
      ? ''
      : `\nWith Traefik 3.4 or later, you can instead remove the Traefik labels of ${service.name}, and give ${name} these:${lines.map((line) => `\n  ${line}`).join('')}`;
  const remedy = `Give ${service.name} the same hosts:\n  ${hostsLine(proxy)}`;
  if (blind.length > 0) {
    // A proxy that also reads the catalog may get the route from there.
    const readsCatalog = /consulcatalog/i.test(settingsTextOf(proxy[0]!.service));
    findingsOf(situation, readsCatalog ? 'hint' : 'guess').push(
      `${name} on ${hostNames(blind)} reads its routes from the Docker socket, so it has none to ${service.name} on ${hostNames(sites)}. ${remedy}${labels}`,
    );
  } else if (unseen.some(({ containers }) => containers.length === 0)) {
    situation.warnings.push(
      `${name} reads its routes from the Docker socket, so it sends no requests to ${service.name} on ${hostNames(unseen)}.`,
    );
  }
}

/** A proxy of another project is known only by its container. */
function checkForeignProxy(situation: Situation, kind: ProxyKind, placement: Placement | undefined): void {
  const proxyOn = ({ containers }: Host): Container | undefined =>
    containers.find((each) => each.project !== situation.project.name && isProxyContainer(kind, each));
  const left = placement?.leaving.filter(({ host }) => proxyOn(host)) ?? [];
  if (left[0] === undefined || placement!.targets.some(({ host }) => proxyOn(host))) return;
  const { service, host } = left[0];
  findingsOf(situation, 'guess').push(
    `${proxyOn(host)!.name} on ${host.name} reads its routes from the Docker socket, so it would lose the one to ${service.name}. Keep ${service.name} there:\n  ${hostsLine(left)}`,
  );
}

/** Returns the service's labels in the form that routes to its name. There is none for TCP, UDP and the default rule. */
function traefikLabelsFor(site: Site): readonly string[] {
  const { name } = site.service;
  const labels = new Map([...labelsOf(site.service)].filter(([key]) => key.startsWith('traefik.http.')));
  const namesOf = (section: string): string[] => [
    ...groupBy(
      [...labels.keys()].filter((key) => key.split('.')[2] === section),
      (key) => key.split('.')[3]!,
    ).keys(),
  ];
  const take = (wanted: string): string | undefined => {
    const [key = '', value] = [...labels].find(([each]) => each.toLowerCase() === wanted.toLowerCase()) ?? [];
    labels.delete(key);
    return value;
  };
  const routers = namesOf('routers');
  const hasRules = routers.length > 0 && routers.every((each) => labels.has(`traefik.http.routers.${each}.rule`));
  if (!hasRules || hasLabel(site.service, /^traefik\.(?:tcp|udp)\./)) return [];
  const services = namesOf('services').length > 0 ? namesOf('services') : [name];
  for (const each of services) {
    const server = `traefik.http.services.${each}.loadbalancer.server`;
    const port = take(`${server}.port`) ?? Math.min(...declaredPortsOf(site, 'tcp'));
    if (port === Infinity) return [];
    labels.set(`${server}.url`, take(`${server}.url`) ?? `${take(`${server}.scheme`) ?? 'http'}://${name}:${port}`);
  }
  for (const key of routers.map((each) => `traefik.http.routers.${each}.service`))
    labels.set(key, take(key) ?? services[0]!);
  return [['traefik.enable', 'true'] as const, ...labels].map(
    ([key, value]) => `${key}: ${JSON.stringify(value.split('$').join('$$'))}`,
  );
}
