/** Turns the Traefik labels of a service into labels for the proxy's own container, which route to the service's name. */
import type { ServiceOnHost } from '../../decisions/placement/service-on-host.ts';
import { declaredPortsOf } from '../../decisions/ports/declared-ports.ts';
import type { Service } from '../../input/project.ts';

export const labelsOf = ({ definition }: Service): ReadonlyMap<string, string> =>
  new Map(Object.entries(definition.labels ?? {}).map(([key, value]) => [key, String(value)]));
export const hasLabel = (service: Service, key: RegExp): boolean =>
  [...labelsOf(service).keys()].some((each) => key.test(each));

/** @param isEnabled Whether the proxy has `traefik.enable`, or earlier advice has added it. YAML forbids a repeated key. */
export function traefikAdvice(serviceOnHost: ServiceOnHost, proxy: string, isEnabled: boolean): string {
  const { name } = serviceOnHost.service;
  const routes = routesOf(serviceOnHost);
  if (routes.length === 0) return '';
  const lines = [...(isEnabled ? [] : [['traefik.enable', 'true'] as const]), ...routes].map(
    ([key, value]) => `\n  ${key}: ${JSON.stringify(value.split('$').join('$$'))}`,
  );
  const ports = routes.flatMap(([key, value]) =>
    key.endsWith('.server.url') ? Number(value.split(`//${name}:`)[1]) : [],
  );
  const undeclared = [...new Set(ports)].filter(
    (port) => port > 0 && !declaredPortsOf(serviceOnHost, 'tcp').includes(port),
  );
  const expose =
    undeclared.length === 0 ? '' : `\n${name} then also needs this line:\n  expose: [${undeclared.join(', ')}]`;
  return `\nWith Traefik 3.4 or later, you can instead remove the Traefik labels of ${name}, and give ${proxy} these:${lines.join('')}${expose}`;
}

/** No such labels exist for TCP, UDP and the default rule. */
function routesOf(serviceOnHost: ServiceOnHost): readonly (readonly [key: string, value: string])[] {
  const { name } = serviceOnHost.service;
  const labels = new Map([...labelsOf(serviceOnHost.service)].filter(([key]) => key.startsWith('traefik.http.')));
  const namesOf = (section: string): string[] => [
    ...Map.groupBy(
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
  if (!hasRules || hasLabel(serviceOnHost.service, /^traefik\.(?:tcp|udp)\./)) return [];
  const services = namesOf('services').length > 0 ? namesOf('services') : [name];
  for (const each of services) {
    const server = `traefik.http.services.${each}.loadbalancer.server`;
    const port = take(`${server}.port`) ?? Math.min(...declaredPortsOf(serviceOnHost, 'tcp'));
    if (port === Infinity) return [];
    labels.set(`${server}.url`, take(`${server}.url`) ?? `${take(`${server}.scheme`) ?? 'http'}://${name}:${port}`);
  }
  for (const key of routers.map((each) => `traefik.http.routers.${each}.service`))
    labels.set(key, take(key) ?? services[0]!);
  return [...labels];
}
