/** Reads and changes the maintenance mode of the local agent's services, for `drain` and `maint`. */
import type { AgentClient } from '../../../api-client/index.ts';
import { encodeGoJson } from '../../../base/codec/index.ts';
import { type HealthCheck, serviceMaintenanceCheckPrefix, splitMaintenanceNotes } from '../../../base/model/index.ts';

export type AgentChecks = Readonly<Record<string, HealthCheck>>;

export function listAgentChecks(agent: AgentClient, signal?: AbortSignal): Promise<AgentChecks> {
  return agent.json('GET', '/v1/agent/checks', { signal });
}

/** Returns undefined if the service is not in maintenance mode. */
export function maintenanceReasonOf(checks: AgentChecks, serviceId: string): string | undefined {
  return checks[`${serviceMaintenanceCheckPrefix}${serviceId}`]?.Notes;
}

/** @param reason Undefined ends the maintenance mode. */
export async function setMaintenance(agent: AgentClient, serviceId: string, reason: string | undefined): Promise<void> {
  const query = reason === undefined ? { enable: 'false' } : { enable: 'true', reason };
  await agent.ok('PUT', `/v1/agent/service/maintenance/${serviceId}`, { query });
}

/** Ends only the drain, if the service has one. */
export async function endDrain(agent: AgentClient, checks: AgentChecks, serviceId: string): Promise<void> {
  const { drain: reason } = splitMaintenanceNotes(maintenanceReasonOf(checks, serviceId));
  if (reason !== undefined)
    await agent.ok('PUT', `/v1/agent/service/maintenance/${serviceId}`, { query: { enable: 'false', reason } });
}

/**
 * Ends only the maintenance mode. The API would end the drain of a service that has nothing else, and leave its container
 * partly drained.
 * @returns Whether the service stays drained.
 */
export async function disableMaintenance(agent: AgentClient, serviceId: string): Promise<boolean> {
  // The request that follows reports an agent that cannot be used.
  const checks = await listAgentChecks(agent).catch(() => ({}));
  const { maintenance, drain } = splitMaintenanceNotes(maintenanceReasonOf(checks, serviceId));
  if (maintenance !== undefined || drain === undefined) await setMaintenance(agent, serviceId, undefined);
  return drain !== undefined;
}

/**
 * Enables maintenance mode also for a drained service. A Consul agent keeps the first reason, so its drain, which would
 * end at the container's next start, must be replaced. A temporary critical check keeps the service out of discovery meanwhile.
 */
export async function enableMaintenance(agent: AgentClient, serviceId: string, reason: string): Promise<void> {
  await setMaintenance(agent, serviceId, reason);
  // A failed read is not an error of the command, because the service is in maintenance mode by now.
  const checks = await listAgentChecks(agent).catch(() => ({}));
  const { maintenance, drain } = splitMaintenanceNotes(maintenanceReasonOf(checks, serviceId));
  if (maintenance !== undefined || drain === undefined || splitMaintenanceNotes(reason).drain !== undefined) return;
  const ID = `portolan-maint:${serviceId}`;
  const check = { ID, Name: 'Changing from a drain to maintenance mode', ServiceID: serviceId, TTL: '1m' };
  await agent.ok('PUT', '/v1/agent/check/register', { body: encodeGoJson(check) });
  await setMaintenance(agent, serviceId, undefined);
  await setMaintenance(agent, serviceId, reason);
  await agent.ok('PUT', `/v1/agent/check/deregister/${ID}`);
}
