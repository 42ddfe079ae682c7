/** Lists checks with their status, notes and output, the worst first. */
import type { JSX } from 'preact';
import {
  checkTypeName,
  type HealthCheck,
  maintenanceOf,
  withoutUnusedPorts,
  withOwnResult,
} from '../../../base/model/index.ts';
import { displayedOutput, stateOf, sortChecks, unusedLabel } from '../../../views/index.ts';
import { StatusIcon } from '../../components/status-icon.tsx';
import { HealthLabel } from './health-cell.tsx';

export function CheckList(props: { readonly checks: readonly HealthCheck[] }): JSX.Element {
  const checks = props.checks.map(withOwnResult);
  const counted = new Set(withoutUnusedPorts(checks));
  return (
    <ul class="checks">
      {sortChecks(checks).map((check) => (
        <Check key={check.CheckID} check={check} isUnused={!counted.has(check)} />
      ))}
    </ul>
  );
}

/** @param props.isUnused Whether the check is critical only because its port is unused. */
function Check({ check, isUnused }: { readonly check: HealthCheck; readonly isUnused: boolean }): JSX.Element {
  const { Name, Status, ServiceID, Notes } = check;
  const maintenance = maintenanceOf(check);
  const state = maintenance === undefined && !isUnused ? stateOf(Status) : 'stopping';
  const label = isUnused ? unusedLabel : maintenance === undefined ? Status : 'active';
  const facts = [ServiceID === '' ? 'node check' : '', maintenance === undefined ? checkTypeName(check) : ''].filter(
    Boolean,
  );
  const text =
    maintenance === undefined
      ? displayedOutput(check).trim() || '(no output)'
      : maintenance.reason || '(no reason given)';
  return (
    <li>
      <p>
        <StatusIcon state={state} /> <b>{maintenance?.kind === 'drain' ? 'Drain' : Name}</b>{' '}
        <HealthLabel state={state} label={label} />{' '}
        {facts.length > 0 && <span class="muted">({facts.join(', ')})</span>}
      </p>
      {maintenance === undefined && Notes !== '' && <p class="muted">{Notes}</p>}
      <pre class={state === 'critical' ? 'quote' : 'quote calm'}>{text}</pre>
    </li>
  );
}
