/** The page for another node. It shows only catalog data, because only a node's own agent knows its containers. */
import type { JSX } from 'preact';
import { useMemo } from 'preact/hooks';
import type { NodeInfo, NodeService } from '../../../model/index.ts';
import {
  bySeverity,
  checksByService,
  hostPort,
  productOf,
  type State,
  type DisplayedHealth,
  healthOf,
  isAgentCheck,
  isNodeDown,
} from '../../../views/index.ts';
import { CliCommand, CliSetup } from '../../components/cli-command.tsx';
import { CopyButton } from '../../components/copy-button.tsx';
import { Empty } from '../../components/data-states.tsx';
import { Loaded } from '../../components/loaded.tsx';
import { useLive } from '../../data/live-query.ts';
import { useMembers } from '../../data/members.ts';
import { inDatacenter, pageUrl } from '../../router.ts';
import { CheckList } from '../catalog/check-list.tsx';
import { Clauses } from '../catalog/count-summary.tsx';
import { removedHealth } from '../catalog/health-cell.tsx';
import { namedCells, NamedRow } from '../catalog/named-row.tsx';
import { OpenOnAgent } from '../catalog/open-on-agent.tsx';
import type { HeldRow } from '../catalog/stable-row-order.ts';
import { HeldTable } from '../catalog/stable-order-table.tsx';
import { instanceName, instanceUrl } from '../catalog/instance-accessors.ts';
import { WideRow } from '../catalog/shared-row-components.tsx';
import { PairList, TagSummary } from '../catalog/tags-and-metadata.tsx';

interface Instance {
  readonly service: NodeService;
  readonly health: DisplayedHealth;
}

export function NodePage({ name }: { readonly name: string }): JSX.Element {
  const node = useLive<NodeInfo>(inDatacenter(`/v1/internal/ui/node/${encodeURIComponent(name)}`));
  const notFound = (
    <div class="title">
      <h1>{name}</h1>
      <Empty title="This node is not in the catalog.">
        It has left the cluster, or the name is wrong. <a href={pageUrl('nodes')}>All nodes</a>
      </Empty>
    </div>
  );
  return (
    <Loaded
      live={node}
      title={name}
      what={`view the node ${name}`}
      needs={[{ resource: 'node', name }, { resource: 'service' }]}
      notFound={notFound}
    >
      {(data) => <NodeDetails node={data} />}
    </Loaded>
  );
}

function NodeDetails({ node }: { readonly node: NodeInfo }): JSX.Element {
  const checksOf = useMemo(() => checksByService(node.Checks ?? []), [node]);
  const nodeChecks = checksOf('');
  const instances = useMemo(
    () =>
      (node.Services ?? [])
        .map((service): Instance => ({
          service,
          health: healthOf([...checksOf(service.ID), ...nodeChecks], service.ID),
        }))
        .sort((a, b) => bySeverity(a.health.state, b.health.state)),
    [node],
  );
  const hasAgent = nodeChecks.some(isAgentCheck);
  const isDown = isNodeDown(nodeChecks);
  const product = productOf(useMembers().data?.find(({ Name }) => Name === node.Node));
  return (
    <div class="split">
      <div class="list">
        <div class="title">
          <h1>{node.Node}</h1>
          <p class="summary">
            {isDown ? (
              <b class="crit">This node is down, so its services are excluded from DNS responses.</b>
            ) : (
              <>
                {hasAgent && 'This node is up. '}
                <Summary instances={instances} />
              </>
            )}
          </p>
          <p class="facts">
            <span>{node.Address}</span>
            <span>{product}</span>
          </p>
        </div>
        <InstanceTable node={node} instances={instances} />
      </div>
      <aside class="panel" aria-label={`Details of ${node.Node}`}>
        {!hasAgent && <p>This is an external node. It runs no agent and was registered through the catalog API.</p>}
        {hasAgent && !isDown && !product.startsWith('Consul') && (
          <section class="actions">
            <h2>Containers</h2>
            <p>Only the agent on {node.Node} knows its containers, their logs and their timeline.</p>
            <OpenOnAgent node={node} />
            <p>To list the containers in a terminal, run this on {node.Node}:</p>
            <CliCommand args="ps" />
            <CliSetup />
          </section>
        )}
        {nodeChecks.length > 0 && (
          <section>
            <h3>Node checks</h3>
            <CheckList checks={nodeChecks} />
          </section>
        )}
        <section>
          <h3>Metadata</h3>
          <PairList pairs={Object.entries(node.Meta ?? {}).filter(([, value]) => value !== '')} />
        </section>
      </aside>
    </div>
  );
}

function Summary({ instances }: { readonly instances: readonly Instance[] }): JSX.Element {
  const of = (wanted: State): number => instances.filter(({ health }) => health.state === wanted).length;
  return (
    <Clauses
      clauses={[
        { number: of('critical'), one: 'service is critical', many: 'services are critical', tone: 'crit' },
        { number: of('warning'), one: 'service has a warning', many: 'services have warnings', tone: 'warn' },
        { number: of('stopping'), one: 'service is in maintenance', many: 'services are in maintenance' },
        { number: of('passing'), one: 'service is passing', many: 'services are passing' },
        { number: of('unchecked'), one: 'service has no check', many: 'services have no check' },
      ]}
    />
  );
}

function InstanceTable({
  node,
  instances,
}: {
  readonly node: NodeInfo;
  readonly instances: readonly Instance[];
}): JSX.Element {
  return (
    <HeldTable
      kind="instances two-lines"
      label={`Services on ${node.Node}`}
      head={namedCells('Service', 'Health', 'Address and tags')}
      namesOf={({ service }) => [service.Service, instanceName(service)]}
      items={instances}
      keyOf={({ service }) => service.ID}
      empty={
        <WideRow>
          <Empty title="This node has no services." />
        </WideRow>
      }
    >
      {(row, index) => <InstanceRow key={row.key} node={node} row={row} index={index} />}
    </HeldTable>
  );
}

function InstanceRow(props: {
  readonly node: NodeInfo;
  readonly row: HeldRow<Instance>;
  readonly index: number;
}): JSX.Element {
  const { node, row, index } = props;
  const { service } = row.item;
  const health = row.isRemoved ? removedHealth : row.item.health;
  return (
    <NamedRow
      index={index}
      name={
        <a class="go" href={instanceUrl(service.Service, node.Node, service.ID)} title={service.Service}>
          {service.Service}
        </a>
      }
      note={instanceName(service)}
      health={health}
      third={
        <>
          <CopyButton text={hostPort(service.Address || node.Address, service.Port)} />
          <TagSummary tags={service.Tags ?? []} />
        </>
      }
    />
  );
}
