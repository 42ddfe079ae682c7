/** Narrows down which services a service may call, so that the rules about calls need not examine every pair. */
import { memoize } from '../../../base/lib/index.ts';
import { indexBy, inProjectOrder } from '../../input/lookups.ts';
import type { Project, Service } from '../../input/project.ts';
import { inlineConfigsOf, settingsTextOf } from './mentions.ts';

/** Returns the names that Docker resolves to a service's containers on their own host. */
export function aliasesOf({
  definition: { container_name: containerName, hostname, networks = {} },
}: Service): string[] {
  const aliases = Object.values(networks).flatMap((each) => each?.aliases ?? []);
  return [containerName, hostname, ...aliases].filter((name) => name !== undefined);
}

export const fixedAddressesOf = ({ definition: { networks = {} } }: Service): readonly string[] =>
  Object.values(networks).flatMap((each) => each?.ipv4_address ?? []);

/** `mentionsOf` finds a name only if none of these characters is next to it. */
const wordsOf = (text: string): readonly string[] => text.match(/[\w.-]+/g) ?? [];

const indexesOf = memoize((project: Project) => {
  const servicesByWord = indexBy(project.services.values(), (service) =>
    [service.name, ...aliasesOf(service), ...fixedAddressesOf(service)].flatMap(wordsOf),
  );
  const referenced = memoize((caller: Service) => {
    const names = [...caller.dependencies.map(({ name }) => name), ...(caller.definition.links ?? [])];
    const words = wordsOf([settingsTextOf(caller), inlineConfigsOf(caller), ...names].join('\n'));
    return inProjectOrder(project, words.flatMap(servicesByWord));
  });
  return { referenced, referring: indexBy(project.services.values(), referenced) };
});

/** Returns the services whose name, alias or address occurs in a service's dependencies, links, settings or inline configs. */
export const referencesOf = (project: Project, caller: Service): readonly Service[] =>
  indexesOf(project).referenced(caller);

export const referrersOf = (project: Project, callee: Service): readonly Service[] =>
  indexesOf(project).referring(callee);
