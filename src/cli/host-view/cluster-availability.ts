/** Tells how a container's services are doing in the whole datacenter, for the details of `ps`. */
import type { AgentClient } from '../../api-client/index.ts';
import type { CheckServiceNode } from '../../base/model/index.ts';
import { availabilityOf, countHealth, healthOf, type HostRow, serviceNameOf } from '../../views/index.ts';
import { styleOf } from './row-field-formatting.ts';
import { type Line, styled } from './styled-text.ts';

/** The time limit of a lookup, in ms. It is short, because `ps` must stay useful while the servers are down. */
const timeoutMs = 2_000;
/** The maximum number of services to look up. A container can have thousands. */
const servicesMax = 8;

/** Returns a line for each service that also runs elsewhere, or whose other instances cannot be read. */
export async function clusterAvailability(agent: AgentClient, rows: readonly HostRow[]): Promise<readonly Line[]> {
  // Only DNS labels are looked up, because another name from a label, such as `../x`, could select another endpoint.
  const names = [...new Set(rows.map(serviceNameOf))].filter((name) => /^[\w-]+$/.test(name)).slice(0, servicesMax);
  const lines = await Promise.all(
    names.map(async (name): Promise<readonly Line[]> => {
      const instances = await agent
        .json<readonly CheckServiceNode[]>('GET', `/v1/health/service/${name}`, { query: { stale: '' }, timeoutMs })
        .catch(() => undefined);
      const subject = styled(`All instances of ${name}: `);
      if (instances === undefined) return [[subject, styled('unknown')]];
      if (instances.length < 2) return [];
      const healths = instances.map(({ Checks, Service }) => healthOf(Checks, Service.ID));
      const { state, label, detail } = availabilityOf(countHealth(healths));
      return [[subject, styled(label, styleOf(state)), styled(detail && `, ${detail}`)]];
    }),
  );
  return lines.flat();
}
