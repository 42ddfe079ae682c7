/**
 * Starts and ends a drain or maintenance mode for a service instance. The instance must be registered with the agent
 * that serves this page.
 */
import type { JSX } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { drainReason } from '../../../base/lib/index.ts';
import type { CheckServiceNode, HealthCheck, NodeService } from '../../../base/model/index.ts';
import { ActionError } from '../../components/action-error.tsx';
import { Denied } from '../../components/data-states.tsx';
import { announce } from '../../components/live-region.tsx';
import { useAction } from '../../components/use-action.ts';
import { apiRequest } from '../../data/api-client.ts';
import { useLive } from '../../data/live-query.ts';
import { useCanWrite } from '../../data/permissions.ts';
import { containerIdOf } from '../catalog/instance-accessors.ts';
import { drainHelp, maintenanceHelp, ReasonField } from './reason-field.tsx';
import { serviceMaintenanceIn } from '../../../views/index.ts';

/** @param notes The reason, or undefined to end the maintenance mode. */
async function setMaintenance(id: string, notes: string | undefined): Promise<void> {
  const query = new URLSearchParams(notes === undefined ? { enable: 'false' } : { enable: 'true', reason: notes });
  await apiRequest(`/v1/agent/service/maintenance/${encodeURIComponent(id)}?${query}`, { method: 'PUT' });
}

/** Returns the IDs of all services of the same container, starting with the given service. */
async function containerServiceIds(service: NodeService): Promise<readonly string[]> {
  const all = JSON.parse((await apiRequest('/v1/agent/services')).text) as Readonly<Record<string, NodeService>>;
  const container = containerIdOf(service);
  const siblings = Object.values(all).filter((each) => container !== undefined && containerIdOf(each) === container);
  return [...new Set([service.ID, ...siblings.map(({ ID }) => ID)])];
}

/** @param props.startedAt The start time of the instance's container, or "". */
export function LocalMaintenance(props: {
  readonly instance: CheckServiceNode;
  readonly startedAt: string;
}): JSX.Element | null {
  const { Service: service, Checks: catalogChecks } = props.instance;
  const [reason, setReason] = useState('');
  const action = useAction();
  const form = useRef<HTMLDivElement>(null);
  const canWrite = useCanWrite({ resource: 'service', name: service.Service });
  // The maintenance state is read from the agent, which is authoritative. The catalog lags behind it if the servers are
  // unavailable.
  const checks = useLive<Readonly<Record<string, HealthCheck>>>('/v1/agent/checks');
  useEffect(checks.refetch, [catalogChecks]);
  if (checks.data === undefined) return null;
  const localChecks = Object.values(checks.data);
  const maintenanceOf = (id: string) => serviceMaintenanceIn(localChecks.filter(({ ServiceID }) => ServiceID === id));
  const current = maintenanceOf(service.ID);

  const run = (change: () => Promise<void>, result: string): void =>
    action.run(async () => {
      await change().finally(checks.refetch);
      setReason('');
      announce(result);
      // The focus moves to the form, because the pressed button is about to be removed and the focus would return to
      // the top of the page.
      form.current?.focus();
    });
  const drain = async (): Promise<void> => {
    // The agent ends a drain if the container started after the drain's timestamp. A browser clock that is behind could
    // thus end the drain at once. To prevent that, the timestamp is never earlier than the container's start time.
    const notes = drainReason(Math.max(Date.now(), Date.parse(props.startedAt) || 0), reason.trim());
    for (const id of await containerServiceIds(service)) await setMaintenance(id, notes);
  };
  const end = async (): Promise<void> => {
    const ids = current?.kind === 'drain' ? await containerServiceIds(service) : [service.ID];
    // The displayed instance leaves maintenance last. If the request for another service fails, the button therefore
    // stays visible and the user can retry.
    for (const id of [...ids].reverse())
      if (maintenanceOf(id)?.kind === current?.kind) await setMaintenance(id, undefined);
  };

  const controls = (): JSX.Element => {
    if (!canWrite) {
      const needs = [{ resource: 'service', access: 'write', name: service.Service }] as const;
      return <Denied what="change the maintenance mode" needs={needs} />;
    }
    if (current !== undefined) {
      return (
        <div key="end">
          <button type="button" class="button" onClick={() => run(end, 'The instance is back in service.')}>
            {current.kind === 'drain' ? 'End drain' : 'End maintenance'}
          </button>
        </div>
      );
    }
    const enable = (): Promise<void> => setMaintenance(service.ID, reason.trim());
    return (
      <>
        <ReasonField value={reason} onChange={setReason} />
        {containerIdOf(service) !== undefined && (
          <div>
            <button type="button" class="button" onClick={() => run(drain, 'The container is drained.')}>
              Drain container
            </button>
            <p class="muted">{drainHelp}</p>
          </div>
        )}
        <div>
          <button type="button" class="button quiet" onClick={() => run(enable, 'Maintenance mode is enabled.')}>
            Start maintenance
          </button>
          <p class="muted">{maintenanceHelp}</p>
        </div>
      </>
    );
  };
  return (
    <div ref={form} class="actions" tabIndex={-1}>
      {current !== undefined && (
        <p>
          <b>{current.kind === 'drain' ? 'The container is drained.' : 'This instance is in maintenance mode.'}</b>{' '}
          {current.reason !== '' && `Reason: ${current.reason}`}
        </p>
      )}
      {controls()}
      {current?.kind !== serviceMaintenanceIn(catalogChecks)?.kind && (
        <p class="warn">The servers have not confirmed the change yet, so clients still see the previous state.</p>
      )}
      <ActionError text={action.problem} />
    </div>
  );
}
