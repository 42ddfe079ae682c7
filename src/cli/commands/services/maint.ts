import { type AgentClient, UnexpectedResponseError } from '../../../api-client/index.ts';
import { type HealthCheck, nodeMaintenanceCheckId, serviceMaintenanceCheckPrefix } from '../../../base/model/index.ts';
import { attempt, CliError, command } from '../../command.ts';
import { clientFlags, formatFlag, wantsJson } from '../../shared-flags.ts';
import { writeJson } from '../../json-output.ts';
import { findContainerServices, listAgentServices } from '../../shared/services/container-service-lookup.ts';
import { disableMaintenance, enableMaintenance, listAgentChecks } from '../../shared/services/maintenance.ts';
import { byBytes } from '../../text-formatting.ts';

export const maint = command({
  name: 'maint',
  summary: 'Enable or disable maintenance mode',
  description: [
    'Controls maintenance mode for the node or one of its services. A node or service in maintenance mode is marked critical and is excluded from queries for healthy instances. Without -enable or -disable, the command lists what is in maintenance mode.',
  ],
  flags: {
    ...clientFlags,
    ...formatFlag,
    enable: { kind: 'bool', help: 'Enable maintenance mode.' },
    disable: { kind: 'bool', help: 'Disable maintenance mode. A drain stays in effect.' },
    reason: { kind: 'string', value: 'TEXT', help: 'Reason for the maintenance. Requires -enable.' },
    service: {
      kind: 'string',
      value: 'ID|NAME',
      help: "Apply to this service instead of the whole node. The value is a service ID, a service name (all of its instances on this agent), or a container's name or ID (all of its services), tried in that order.",
    },
  },
  async run({ io, values, args, out, warn, client }) {
    const json = wantsJson(values.format);
    const { enable = false, disable = false, reason = '', service = '' } = values;
    if (enable && disable) throw new CliError('Only one of -enable or -disable may be provided');
    if (!enable && reason !== '') throw new CliError('Reason may only be provided with -enable');
    if (!enable && !disable && service !== '') throw new CliError('Service requires either -enable or -disable');
    const agent = client();
    const self = await attempt(
      'Error querying Consul agent',
      agent.json<{ readonly Config: { readonly NodeName: string } }>('GET', '/v1/agent/self'),
    );
    if (!enable && !disable) {
      const checks = await attempt('Error getting checks', listAgentChecks(agent));
      const found = underMaintenance(self.Config.NodeName, Object.values(checks));
      if (json) writeJson(io, found);
      else {
        for (const { Name, ID, Reason } of found) {
          out(`${Name === undefined ? 'Service' : 'Node'}:`);
          out(Name === undefined ? `  ID:     ${ID}` : `  Name:   ${Name}`);
          out(`  Reason: ${Reason}\n`);
        }
      }
      return 0;
    }
    const word = enable ? 'enabling' : 'disabling';
    const state = enable ? 'enabled' : 'disabled';
    const query = { enable: String(enable), ...(enable && { reason }) };
    if (service === '') {
      await attempt(`Error ${word} node maintenance`, agent.ok('PUT', '/v1/agent/maintenance', { query }));
      out(`Node maintenance is now ${state}`);
      // A stray word or an empty `-service` suggests that only one service was meant.
      if (args.length > 0 || values.service !== undefined) {
        const undo = enable ? ' To undo this, run "portolan maint -disable".' : '';
        warn(`Warning: this has affected the whole node. To select one service, use -service=NAME.${undo}`);
      }
    } else {
      const apply = async (id: string): Promise<void> => {
        if (enable) await enableMaintenance(agent, id, reason);
        const staysDrained = !enable && (await disableMaintenance(agent, id));
        out(`Service maintenance is now ${state} for ${JSON.stringify(id)}`);
        if (staysDrained) warn(`${JSON.stringify(id)} stays drained; end that with "portolan drain -undo CONTAINER"`);
      };
      const applyByName = async (error: unknown): Promise<void> => {
        // An unknown service ID is also recognized by the error text, because with ACLs enabled the status is not 404.
        const isUnknownId =
          error instanceof UnexpectedResponseError && (error.status === 404 || /unknown service/i.test(error.text));
        const ids = isUnknownId ? await serviceIdsOf(agent, service) : [];
        if (ids.length === 0) throw error;
        for (const id of ids) await apply(id);
      };
      await attempt(`Error ${word} service maintenance`, apply(service).catch(applyByName));
    }
    return 0;
  },
});

/**
 * Returns the IDs of the agent's services that are called `name`. If there are none, `name` is treated as a container
 * name or ID, and the IDs of that container's services are returned.
 */
async function serviceIdsOf(agent: AgentClient, name: string): Promise<readonly string[]> {
  const listed = await listAgentServices(agent);
  const named = listed.filter(({ Service }) => Service === name);
  if (named.length > 0) return named.map(({ ID }) => ID);
  const container = await findContainerServices(agent, name, listed);
  return [...(container?.services ?? []).map(({ ID }) => ID), ...(container?.unlistedIds ?? [])];
}

/** Lists what is in maintenance mode, with the node first and then its services sorted by ID. */
function underMaintenance(
  node: string,
  checks: readonly HealthCheck[],
): readonly { readonly Name?: string; readonly ID?: string; readonly Reason: string }[] {
  const services = checks
    .filter(({ CheckID }) => CheckID.startsWith(serviceMaintenanceCheckPrefix))
    .sort((a, b) => byBytes(a.ServiceID, b.ServiceID))
    .map(({ ServiceID, Notes }) => ({ ID: ServiceID, Reason: Notes }));
  const nodeCheck = checks.find(({ CheckID }) => CheckID === nodeMaintenanceCheckId);
  return nodeCheck === undefined ? services : [{ Name: node, Reason: nodeCheck.Notes }, ...services];
}
