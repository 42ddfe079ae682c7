/**
 * Suggests the URL of a service. The catalog has no protocol field, so the scheme is inferred from the service's
 * checks, tags and port, and is omitted if they do not reveal it.
 */
import { httpRequestIn } from '../../../base/lib/index.ts';
import { type CheckServiceNode, readServiceMeta } from '../../../base/model/index.ts';

const schemesByPort: ReadonlyMap<number, string> = new Map([
  [80, 'http'],
  [443, 'https'],
  [1883, 'mqtt'],
  [3306, 'mysql'],
  [4222, 'nats'],
  [5432, 'postgresql'],
  [5672, 'amqp'],
  [6379, 'redis'],
  [8080, 'http'],
  [8443, 'https'],
  [27_017, 'mongodb'],
]);

type Instance = Pick<CheckServiceNode, 'Service' | 'Checks'>;

function schemeOf({ Service, Checks }: Instance): string | undefined {
  const tags = Service.Tags ?? [];
  const { containerPort, protocol } = readServiceMeta(Service.Meta);
  if (protocol === 'udp' || tags.includes('udp')) return undefined;
  // An HTTP check can target another port of the service, such as an admin port.
  const checked = Checks.map(({ Output }) => httpRequestIn(Output)).find(({ port }) => Number(port) === Service.Port);
  if (checked !== undefined) return checked.scheme;
  if (tags.some((tag) => /^traefik\.http\..*\.scheme=https$/.test(tag))) return 'https';
  if (tags.some((tag) => tag.startsWith('traefik.http.'))) return 'http';
  const tagged = ['https', 'http'].find((scheme) => tags.includes(scheme));
  return tagged ?? schemesByPort.get(containerPort || Service.Port);
}

/**
 * Returns a URL, or `host:port` if the protocol is unknown. Returns undefined if the instances have no common port,
 * or if one is private and so accepts no direct connection.
 * @param host The service's DNS name.
 */
export function serviceUrl(host: string, instances: readonly Instance[]): string | undefined {
  const port = instances[0]?.Service.Port ?? 0;
  if (port === 0 || instances.some(({ Service }) => Service.Port !== port)) return undefined;
  if (instances.some(({ Service }) => readServiceMeta(Service.Meta).privateTo !== undefined)) return undefined;
  const scheme = instances.map(schemeOf).find((each) => each !== undefined);
  if (scheme === undefined) return `${host}:${port}`;
  return `${scheme}://${host}:${port}${scheme.startsWith('http') ? '/' : ''}`;
}
