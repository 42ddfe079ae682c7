/** The list of all nodes of a datacenter, with the state of each agent, the leader and the health of the services. */
import type { JSX } from 'preact';
import type { SummaryView } from '../../../http/index.ts';
import { isServer, type NodeRow } from '../../../views/index.ts';
import { Empty } from '../../components/data-states.tsx';
import { Loaded } from '../../components/loaded.tsx';
import { useSummaryWithChecks } from '../../data/catalog-summary.ts';
import { useNodeList } from '../../data/members.ts';
import { datacenter } from '../../router.ts';
import { FilterBar, type StateFilters, useInSelectedState, useMatching } from '../catalog/filter-bar.tsx';
import { HealthCell, removedHealth } from '../catalog/health-cell.tsx';
import { namedCells, NamedRow } from '../catalog/named-row.tsx';
import type { HeldRow } from '../catalog/stable-row-order.ts';
import { HeldTable } from '../catalog/stable-order-table.tsx';
import { NoMatchRow } from '../catalog/shared-row-components.tsx';
import { hasFailingCheck, NodeSummary } from './node-summary.tsx';
import { NodeName } from './nodes-panel.tsx';

const states: StateFilters<NodeRow> = {
  down: ({ isDown }) => isDown,
  left: ({ hasLeft }) => hasLeft,
  'failing checks': hasFailingCheck,
  servers: isServer,
};

export function NodesPage(): JSX.Element {
  const title = `Nodes in ${datacenter.value}`;
  return (
    <Loaded
      live={useSummaryWithChecks()}
      title={title}
      what="view nodes"
      needs={[{ resource: 'node' }, { resource: 'service' }]}
      isEmpty={({ Nodes: nodes }) => nodes.length === 0}
    >
      {(data) => <Nodes title={title} nodes={data.Nodes} />}
    </Loaded>
  );
}

function Nodes({ title, nodes }: { readonly title: string; readonly nodes: SummaryView['Nodes'] }): JSX.Element {
  const list = useNodeList(nodes);
  const all = list.rows;
  const found = useMatching(all, ({ name, address, role, product }) => [name, address, role, product]);
  const shown = useInSelectedState(found, states);
  return (
    <>
      <div class="title">
        <h1>{title}</h1>
        {all.length === 0 ? <Empty title="There are no nodes." /> : <NodeSummary {...list} />}
      </div>
      <FilterBar
        label="Filter nodes"
        placeholder="Filter by name, address, role or version"
        items={found}
        states={states}
      />
      <NodeTable shown={shown} all={all} />
    </>
  );
}

function NodeTable(props: { readonly shown: readonly NodeRow[]; readonly all: readonly NodeRow[] }): JSX.Element {
  return (
    <HeldTable
      kind="node-list two-lines"
      label="Nodes, with unavailable nodes and servers first"
      head={namedCells('Node', 'Status', 'Role and version', 'Services')}
      namesOf={({ name, address }) => [name, address]}
      items={props.shown}
      unfiltered={props.all}
      keyOf={({ name }) => name}
      empty={props.all.length > 0 && <NoMatchRow what="nodes" />}
    >
      {(row, index) => <NodeTableRow key={row.key} row={row} index={index} />}
    </HeldTable>
  );
}

function NodeTableRow({ row, index }: { readonly row: HeldRow<NodeRow>; readonly index: number }): JSX.Element {
  const { address, role, product, status, serviceHealth, serviceNames } = row.item;
  return (
    <NamedRow
      index={index}
      name={<NodeName row={row.item} />}
      note={address}
      health={row.isRemoved ? removedHealth : status}
      third={
        <>
          {role === 'leader' ? (
            <>
              server <span class="badge">leader</span>
            </>
          ) : (
            role
          )}
          {product !== '' && <small>{product}</small>}
        </>
      }
      last={!row.isRemoved && <HealthCell health={{ ...serviceHealth, line: serviceHealth.line || serviceNames }} />}
    />
  );
}
