/** Decides whether a name such as `db` is a service, or the short name of a Compose project's service. */
import { mayBelongTo, readServiceMeta, type VirtualAddress } from '../../../base/model/index.ts';
import type { NamedCluster } from '../../cluster-view/index.ts';

export interface NameMeaning {
  /** The project whose short name is followed. It is undefined if the name is followed as a service. */
  readonly project: string | undefined;
  /** The projects in which the name leads to all hosts. */
  readonly withShortName: readonly string[];
  /** Those, and the projects that have a Compose service of this name without a short name. */
  readonly projects: readonly string[];
}

export const fullNameMeaning: NameMeaning = { project: undefined, withShortName: [], projects: [] };

/**
 * @param cluster what concerns the name.
 * @param caller the project of the container that the user has named, or the projects of this host's containers.
 */
export function meaningOf(
  name: string,
  { instances, reports, serviceNames }: NamedCluster,
  addresses: readonly VirtualAddress[],
  caller: { readonly named: string | undefined } | { readonly local: readonly (string | undefined)[] },
): NameMeaning {
  const projectIf = (project: string | undefined, service: string | undefined): readonly string[] =>
    project !== undefined && service?.toLowerCase() === name.toLowerCase() ? [project.toLowerCase()] : [];
  const metas = instances.map(({ Service }) => readServiceMeta(Service.Meta));
  const withShortName = [...new Set(metas.flatMap(({ project, shortName }) => projectIf(project, shortName)))].sort();
  const containers = reports.flatMap((report) => report.containers);
  const projects = [
    ...new Set([
      ...withShortName,
      ...containers.flatMap(({ compose }) => projectIf(compose?.project, compose?.service)),
      // The agent remembers a short name after its containers have been removed.
      ...addresses.flatMap((address) => projectIf(address.project, address.name)),
    ]),
  ];
  const services = [...serviceNames, ...reports.flatMap(({ exits }) => exits.flatMap((exit) => exit.services))];
  const isService = services.some((service) => mayBelongTo(name, service));
  const project =
    'named' in caller
      ? (isService ? withShortName : projects).find((each) => each === caller.named)
      : isService
        ? undefined
        : (projects.find((each) => caller.local.includes(each)) ?? projects[0]);
  return { project, withShortName, projects };
}
