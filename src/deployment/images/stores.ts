/** Tells a store, such as a database, from an application that has a volume for its uploads. */
import { mentionsOf, settingsTextOf } from '../calls/mentions.ts';
import { declaredPortsOf } from '../derivation/declared-ports.ts';
import type { Project, Service } from '../input/project.ts';
import { isStateful, type Site } from '../placement.ts';

/** The ports of well-known stores. They reveal one that only a mounted file names, or that needs another store. */
const storePorts: ReadonlySet<number> = new Set(
  Object.values({
    sqlServer: 1433,
    oracle: 1521,
    mqtt: 1883,
    zooKeeper: 2181,
    etcd: 2379,
    mySql: 3306,
    nats: 4222,
    postgreSql: 5432,
    amqp: 5672,
    couchDb: 5984,
    redis: 6379,
    neo4j: 7687,
    meilisearch: 7700,
    influxDb: 8086,
    solr: 8983,
    clickHouse: 9009,
    cassandra: 9042,
    kafka: 9092,
    elasticsearch: 9300,
    cockroachDb: 26_257,
    mongoDb: 27_017,
  }),
);
const proxyName = /nginx|openresty|caddy|traefik|envoy|varnish|cloudflared|proxy|ingress/i;

function isProxy({ name, definition: { image, command, entrypoint }, mounts }: Service): boolean {
  const words = [name, image?.split('/').at(-1)?.split(':')[0], ...mounts.map(({ target }) => target)];
  return proxyName.test(JSON.stringify([words, [entrypoint ?? [], command ?? []].flat()[0]]));
}

const needs = (caller: Service, { name }: Service): boolean =>
  caller.dependencies.some((each) => each.name === name) || mentionsOf(settingsTextOf(caller), name).length > 0;

/** Others also need an application: its proxy and its workers. Unlike a store, it usually needs a service itself. */
export function isStore({ services }: Project, found: Site): boolean {
  const { service, host, containers } = found;
  // The decision must be the same before and after the pulls.
  const image = host.initialImages.get(containers[0]?.imageId ?? '') ?? host.initialImages.get(service.image);
  const site = { ...found, host: { ...host, images: image ? new Map([[service.image, image]]) : host.images } };
  if (!isStateful(site) || service.isJob || isProxy(service)) return false;
  const others = [...services.values()].filter((each) => each.image !== service.image && !each.isJob);
  if (declaredPortsOf(site, 'tcp').some((port) => storePorts.has(port))) return others.length > 0;
  return others.some((each) => needs(each, service) && !isProxy(each)) && !others.some((each) => needs(service, each));
}
