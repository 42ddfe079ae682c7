/** Lists the containers that have no row in the table of a host, each with a link to its details. */
import type { JSX } from 'preact';
import type { ContainerExplanation } from '../../../host/registrator/index.ts';
import { count, groupBy, type HostView, unlistedContainer } from '../../../views/index.ts';
import { pageUrl } from '../../router.ts';
import { WideRow } from '../catalog/shared-row-components.tsx';
import type { HostItem } from './host-items.ts';

/** The maximum number of containers under one heading, because an engine may have thousands that are not running. */
const listedMax = 20;

/** Those that are not running come last, in the order of `view.stopped`. */
export function containersWithoutRow(view: HostView, items: readonly HostItem[]): readonly ContainerExplanation[] {
  const withRow = new Set(items.map(({ container }) => container?.id));
  const stopped = new Set(view.stopped);
  const listed = new Set(view.containers.map(({ id }) => id));
  // A full report can have a worker only in `deployed`.
  const unlisted = view.deployed.filter(({ id }) => !listed.has(id)).map(unlistedContainer);
  return [...view.containers.filter((each) => !stopped.has(each)), ...unlisted, ...stopped].filter(
    ({ id }) => !withRow.has(id),
  );
}

export function OtherContainers(props: {
  readonly node: string;
  readonly view: HostView;
  readonly containers: readonly ContainerExplanation[];
}): JSX.Element | null {
  const { node, view, containers } = props;
  if (containers.length === 0) return null;
  const deployedStates = new Map(view.deployed.map(({ id, state }) => [id, state]));
  const groups = groupBy(containers, ({ id, startedAt }) =>
    deployedStates.has(id) ? 'Also deployed' : startedAt === '' ? 'Not running' : 'Not registered',
  );
  return (
    <WideRow>
      {[...groups].map(([title, own]) => (
        <section key={title} class="others" aria-label={title}>
          <p class="label">{title}</p>
          <ul>
            {own.slice(0, listedMax).map(({ id, name, skipped }) => (
              <li key={id}>
                <a href={pageUrl('nodes', node, 'containers', name) + location.search}>{name}</a>
                <span class="muted">: {deployedStates.get(id) ?? skipped[0]?.reason}</span>
              </li>
            ))}
          </ul>
          {own.length > listedMax && (
            <p class="muted">The filter and the search also find {count(own.length - listedMax, 'more container')}.</p>
          )}
        </section>
      ))}
    </WideRow>
  );
}
