/** The nodes and instances of the growing catalog. They have the fields that the registrator gives a container. */
import { randomUUID } from 'node:crypto';
import { callMetaKeys, ownershipMetaKeys } from '../../../src/base/model/index.ts';

export const servicesPerNode = 5;
export const instancesPerService = 4;

const addressOf = (node: number): string => `10.100.${node >> 7}.${1 + (node & 127)}`;

export const nodeOf = (node: number) => ({ ID: randomUUID(), Node: `host-${node}`, Address: addressOf(node) });

/** Returns an instance of the Compose service `name`, in the form of a registration. */
export function instanceOf(node: number, project: string, name: string, replica = 1) {
  const Service = `${project}-${name}`;
  const ID = `host-${node}:${Service}-${replica}:80`;
  const traefik = ['traefik.enable=true', `traefik.http.routers.${Service}.rule=Host(\`${project}.example.org\`)`];
  const Meta = {
    [ownershipMetaKeys.source]: 'portolan',
    [ownershipMetaKeys.engine]: randomUUID(),
    [ownershipMetaKeys.container]: randomUUID().replaceAll('-', '').repeat(2),
    [ownershipMetaKeys.port]: '80/tcp',
    [ownershipMetaKeys.digest]: randomUUID().slice(-16),
    [callMetaKeys.clusterPort]: String(56_000 + replica),
    [callMetaKeys.access]: 'members',
    [callMetaKeys.project]: project,
    [callMetaKeys.shortName]: name,
  };
  return {
    ...{ Node: `host-${node}`, Address: addressOf(node), SkipNodeUpdate: true },
    Service: { ID, Service, Port: 56_000 + replica, Meta, Tags: name === 'web' ? traefik : [] },
    Check: { Node: `host-${node}`, CheckID: `service:${ID}`, Name: 'HTTP', ServiceID: ID, Status: 'passing' },
  };
}

/** Returns the transaction that adds a node with one project. */
export function nodeTransaction(node: number): readonly object[] {
  const instances = ['web', 'api', 'db', 'cache', 'worker'].flatMap((name) =>
    Array.from({ length: instancesPerService }, (_, at) => instanceOf(node, `project${node}`, name, at + 1)),
  );
  return [
    { Node: { Verb: 'set', Node: nodeOf(node) } },
    ...instances.flatMap(({ Node, Service, Check }) => [
      { Service: { Verb: 'set', Node, Service } },
      { Check: { Verb: 'set', Check } },
    ]),
  ];
}
