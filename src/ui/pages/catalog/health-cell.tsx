/** Shows the health of an instance in a table row or a heading. */
import type { JSX } from 'preact';
import { isHealthy, type DisplayedHealth, shownStateOf } from '../../../views/index.ts';
import { stateClasses } from '../../components/status-icon.tsx';

export function HealthLabel(health: Omit<DisplayedHealth, 'line'>): JSX.Element {
  const [state, label] = [shownStateOf(health), health.label];
  return isHealthy(state) ? <>{label}</> : <b class={stateClasses[state]}>{label}</b>;
}

/** @param props.detail A short text after the label, such as the time since the last change. */
export function HealthCell(props: {
  readonly health: DisplayedHealth;
  readonly detail?: string;
  readonly isFlapping?: boolean;
}): JSX.Element {
  const { health, detail = '', isFlapping = false } = props;
  return (
    <>
      <span class="is">
        <HealthLabel {...health} />
        {detail !== '' && <span class="muted"> {detail}</span>}
        {isFlapping && (
          <>
            {' '}
            <span class="badge warn">flapping</span>
          </>
        )}
      </span>
      {health.line !== '' && (
        <small class={isHealthy(health.state) ? 'calm' : 'cause'} title={health.line}>
          <bdi dir="ltr">{health.line}</bdi>
        </small>
      )}
    </>
  );
}

/** The health that a table row displays after its service or node has been removed. */
export const removedHealth: DisplayedHealth = { state: 'none', label: 'removed', line: '' };
