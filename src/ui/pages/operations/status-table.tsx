/** The table layout that the lists of servers and datacenters share. */
import type { ComponentChildren, JSX } from 'preact';
import { isHealthy, type State, stateName } from '../../../views/index.ts';
import { type Cell, Row, SplitTable } from '../../components/split-table.tsx';
import { DividerIcon } from '../../components/status-icon.tsx';
import { HealthLabel } from '../catalog/health-cell.tsx';

const places = ['source', 'port', 'name', 'addr', 'health last'];

const cellsOf = (contents: readonly ComponentChildren[]): readonly Cell[] =>
  places.map((place, index) => ({ place, children: contents[index] }));

export function StatusTable(props: {
  readonly label: string;
  /** The headings of the four columns before the health. */
  readonly columns: readonly string[];
  readonly children: ComponentChildren;
}): JSX.Element {
  return (
    <SplitTable kind="nodes short" label={props.label} head={cellsOf([...props.columns, 'Health'])}>
      {props.children}
    </SplitTable>
  );
}

export function StatusRow(props: {
  readonly name: ComponentChildren;
  /** Whether a server is a voter, or how many servers of a datacenter are healthy. */
  readonly quorum: string;
  readonly role: ComponentChildren;
  readonly detail: string;
  readonly state: State;
  /** Why it has that state, or "". */
  readonly reason: string;
}): JSX.Element {
  const { name, quorum, detail, state, reason } = props;
  const role = (
    <>
      <DividerIcon state={state} />
      {props.role}
    </>
  );
  const health = (
    <>
      <span class="is">
        <HealthLabel state={state} label={stateName(state)} />
      </span>
      {reason !== '' && <small class={isHealthy(state) ? 'calm' : ''}>{reason}</small>}
    </>
  );
  return <Row cells={cellsOf([name, quorum, role, detail, health])} />;
}
