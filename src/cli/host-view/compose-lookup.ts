/** Finds the containers of a Compose service by its name, for `ps NAME` and `doctor NAME`. */
import { deployedNameOf, type ReportedContainer } from '../../base/model/index.ts';

/** Compose gives this suffix to the containers of `docker compose run`, which have the labels of their service. */
const oneOffSuffix = /[-_]run[-_][\da-f]{12}$/;

/**
 * Returns the containers of the Compose service `SERVICE` or `PROJECT-SERVICE`. If a project of this host has it, the
 * other projects are omitted. One-off containers count only if there are no others.
 * @param all The containers of this host, and optionally those of other hosts.
 */
export function replicasOf<T extends { readonly container: ReportedContainer }>(
  name: string,
  local: readonly T[],
  all: readonly T[] = local,
): readonly T[] {
  const hasService = ({ container: { compose, state } }: T): boolean =>
    compose !== undefined &&
    state !== 'removed' &&
    [compose.service, deployedNameOf(compose)].some((each) => each.toLowerCase() === name.toLowerCase());
  const projects = new Set(local.filter(hasService).map(({ container }) => container.compose?.project));
  const matching = all.filter(
    (it) => hasService(it) && (projects.size === 0 || projects.has(it.container.compose?.project)),
  );
  const regular = matching.filter(({ container }) => !oneOffSuffix.test(container.name));
  return regular.length > 0 ? regular : matching;
}
