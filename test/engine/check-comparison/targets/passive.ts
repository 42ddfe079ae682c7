/** TTL and alias checks, for which the agent contacts no target. */
import { degraded, failed, healthy, type Setup, type Target } from '../support/expectations.ts';

const aliasOf =
  (id: string, status: string | undefined): Setup =>
  async ({ agents }) => {
    const checks = status === undefined ? [] : [{ TTL: '1h', Status: status }];
    await agents.put('/v1/agent/service/register', { Name: id, Checks: checks });
    return { AliasService: id };
  };

const remoteAliasOf =
  (node: string, status: string): Setup =>
  async ({ agents }) => {
    await agents.put('/v1/catalog/register', {
      Node: node,
      Address: '127.0.0.2',
      Service: { ID: 'db', Service: 'db' },
      Check: { Name: 'db', ServiceID: 'db', Status: status },
    });
    return { AliasNode: node, AliasService: 'db' };
  };

export const passiveTargets: readonly Target[] = [
  healthy('a TTL that starts as passing', () => ({ TTL: '1h', Status: 'passing' })),
  healthy('an alias of a passing service', aliasOf('up', 'passing')),
  healthy('an alias of a service without checks', aliasOf('plain', undefined)),
  healthy('an alias of a passing service on another node', remoteAliasOf('up', 'passing')),
  degraded('a TTL that starts as warning', () => ({ TTL: '1h', Status: 'warning' })),
  degraded('an alias of a service with a warning', aliasOf('slow', 'warning')),
  failed('a TTL without a heartbeat', () => ({ TTL: '1s' })),
  failed('an alias of a critical service', aliasOf('down', 'critical')),
  failed('an alias of a critical service on another node', remoteAliasOf('down', 'critical')),
  failed('an alias of an unknown service', () => ({ AliasService: 'unknown' })),
];
