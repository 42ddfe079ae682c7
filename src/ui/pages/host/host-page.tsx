/** The page for the agent's own host, with its containers, their services and the reasons for each registration. */
import type { JSX } from 'preact';
import { hostFindings, isTaskSidecar, listEngineErrors, runsWithoutEngine } from '../../../views/index.ts';
import { now } from '../../components/live-time.ts';
import { Loaded } from '../../components/loaded.tsx';
import { FindingList } from '../catalog/finding-list.tsx';
import { ExampleLink } from '../catalog/example-link.tsx';
import { ContainerList } from './container-list.tsx';
import { EmptyHost } from './empty-host.tsx';
import { EmptyTask } from './empty-task.tsx';
import { EmptyWithoutEngine } from './empty-without-engine.tsx';
import { EngineFacts, HostTitle } from './host-title.tsx';
import { containersWithoutRow, OtherContainers } from './other-containers.tsx';
import { type Host, useHost } from './use-host.ts';

export function HostPage({ node, selected }: { readonly node: string; readonly selected: string }): JSX.Element {
  return (
    <Loaded
      live={useHost()}
      title="This host"
      what="view this host's containers"
      needs={[{ resource: 'agent' }, { resource: 'service' }]}
      isEmpty={({ items }) => items.length === 0}
    >
      {(host) => <Containers node={node} selected={selected} host={host} />}
    </Loaded>
  );
}

function Containers(props: { readonly node: string; readonly selected: string; readonly host: Host }): JSX.Element {
  const { node, selected, host } = props;
  const { registrator, view, items, events } = host;
  const isWithoutEngine = runsWithoutEngine(registrator);
  const engineFacts = <EngineFacts registrator={registrator} />;
  // A missing engine is not a failure, so the services come first.
  const hasFactsBelow = isWithoutEngine && items.length > 0;
  const title = (
    <>
      <HostTitle node={node} registrator={registrator} view={view}>
        {!hasFactsBelow && engineFacts}
        <ExampleLink services={host.services} />
      </HostTitle>
      <Failures node={node} host={host} />
    </>
  );
  const hasSelector = Boolean(registrator.settings.labelSelector);
  // A user who has named a service needs its container's remedy, and not the first steps. A selector excludes on purpose.
  const isServiceWanted =
    !hasSelector &&
    view.containers.some(
      ({ startedAt, requestedNames, isIgnored }) => startedAt !== '' && requestedNames && !isIgnored,
    );
  if (items.length === 0 && selected === '' && !isServiceWanted) {
    if (isWithoutEngine) return <EmptyWithoutEngine title={title} />;
    if (listEngineErrors(registrator).length > 0) return title;
    if (isTaskSidecar(registrator)) return <EmptyTask title={title} />;
    const { ipv4, ipv6 } = registrator.hostAddress;
    return (
      <EmptyHost title={title} address={ipv4 ?? ipv6 ?? 'ADDRESS'} hasSelector={hasSelector}>
        <OtherContainers node={node} view={view} containers={containersWithoutRow(view, items)} />
      </EmptyHost>
    );
  }
  const logs = registrator.settings.exposeLogs ? 'enabled' : 'disabled';
  const footer = hasFactsBelow && engineFacts;
  const history = { ...view.report, events };
  return <ContainerList {...{ node, selected, view, items, history, logs, footer }} header={title} />;
}

/** Lists the containers that have failed. It is a component of its own, because it renders again as time passes. */
function Failures({ node, host }: { readonly node: string; readonly host: Host }): JSX.Element {
  return <FindingList findings={hostFindings({ ...host.view.report, node }, now.value, host.hasSuccessor)} />;
}
