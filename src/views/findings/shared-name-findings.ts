/** Finds the names that several Compose projects, ECS clusters or Traefik routers use, so that a call reaches any of them. */
import { groupBy } from '../../base/lib/index.ts';
import { ecsClusterOf, type NodeService, readServiceMeta } from '../../base/model/index.ts';
import { formatList } from '../format.ts';
import type { Finding } from './finding.ts';
import type { Instance } from './instance-findings.ts';

/** Returns the names by which a service is called, in lower case. `queue-5672` is also called as `queue`. */
export function calledNamesOf({ Service, Meta }: Pick<NodeService, 'Service' | 'Meta'>): readonly string[] {
  return [Service, readServiceMeta(Meta).baseName ?? []].flat().map((name) => name.toLowerCase());
}

type Service = Pick<NodeService, 'Tags' | 'Meta'>;

/** Returns the first Traefik router of a container outside Compose and ECS. Only that tells it from a replica. */
export function routerOf({ Tags, Meta }: Service): string | undefined {
  const { container, project } = readServiceMeta(Meta);
  if (container === undefined || project !== undefined || ecsClusterOf(Meta) !== undefined) return undefined;
  return (Tags ?? []).flatMap((tag) => /^traefik\.\w+\.routers\.([^.]+)\./.exec(tag)?.[1] ?? []).sort()[0];
}

/** A kind of group whose services are unrelated to those of another group. */
interface OwnerKind {
  readonly plural: string;
  readonly ownerOf: (service: Service) => string | undefined;
  readonly remedy: string;
}

const composeProjects: OwnerKind = {
  plural: 'Compose projects',
  ownerOf: ({ Meta }) => readServiceMeta(Meta).project,
  remedy: 'Give each project its own SERVICE_NAME, or use the default names of the agent, which include the project.',
};

const traefikRouters: OwnerKind = {
  plural: 'containers of the Traefik routers',
  ownerOf: routerOf,
  remedy: 'Give the containers of each router their own SERVICE_NAME.',
};

function ecsClustersOf(instances: readonly Instance[]): OwnerKind {
  const scopes = new Set(instances.flatMap(({ Service }) => ecsClusterOf(Service.Meta)?.scope ?? []));
  return {
    plural: 'ECS clusters',
    ownerOf({ Meta }) {
      const cluster = ecsClusterOf(Meta);
      return cluster && (scopes.size > 1 ? `${cluster.scope}:${cluster.name}` : cluster.name);
    },
    remedy: "Give each cluster's tasks their own SERVICE_NAME in dockerLabels.",
  };
}

/** The findings are warnings, because the cluster may have worked this way for a long time. */
export function sharedNameFindings(instances: readonly Instance[]): Finding[] {
  return [composeProjects, ecsClustersOf(instances), traefikRouters].flatMap((kind) => findingsOfKind(kind, instances));
}

function findingsOfKind({ plural, ownerOf, remedy }: OwnerKind, instances: readonly Instance[]): Finding[] {
  const uses = instances.flatMap(({ Node, Service }) => {
    const owner = ownerOf(Service);
    if (owner === undefined) return [];
    const use = {
      owner,
      node: Node.Node,
      service: Service.Service,
      isDeclared: readServiceMeta(Service.Meta).isNameShared,
    };
    return calledNamesOf(Service).map((name) => ({ ...use, name }));
  });
  const shared = [...groupBy(uses, ({ name }) => name)].filter(
    ([, own]) => own.some(({ owner }) => owner !== own[0]!.owner) && own.some(({ isDeclared }) => !isDeclared),
  );
  // A shared base name stands for the names of its ports.
  const covered = new Set(
    shared.flatMap(([name, own]) => own.map(({ service }) => service.toLowerCase()).filter((each) => each !== name)),
  );
  return shared
    .filter(([name]) => !covered.has(name))
    .map(([name, own]): Finding => {
      const owners = [...groupBy(own, ({ owner }) => owner)]
        .map(([owner, each]) => `${owner} (on ${formatList([...new Set(each.map(({ node }) => node))].sort())})`)
        .sort();
      return {
        code: 'name_shared',
        severity: 'warning',
        node: '',
        services: [...new Set(own.map(({ service }) => service))],
        cause: `The ${plural} ${formatList(owners)} share the name ${name}, so its calls reach any of them.`,
        remedy: `${remedy} If the sharing is intended, give all instances the label SERVICE_SHARED_NAME=true.`,
      };
    });
}
