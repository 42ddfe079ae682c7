/** Starts a server and a client whose ACLs deny by default, and fills them with test data. */
import { TestAgent } from '../../helpers/agents/test-agent.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { manage, managementToken, primaryAcl, waitForAcls } from '../../helpers/agents/acl.ts';

export interface ServerAndClient {
  readonly server: TestAgent;
  readonly client: TestAgent;
}

export async function startServerAndClient(): Promise<ServerAndClient> {
  const server = await TestAgent.start({
    config: { node_name: 'server', acl: primaryAcl, connect: { enabled: true } },
  });
  try {
    await waitForAcls(server);
    const client = await TestAgent.start({
      mode: 'client',
      config: {
        node_name: 'client',
        acl: { ...primaryAcl, tokens: { agent: managementToken } },
        retry_join: [`127.0.0.1:${server.ports.serf_lan}`],
      },
    });
    return { server, client };
  } catch (error) {
    await server.close();
    throw error;
  }
}

/** Registers a node with a Connect-native instance of `service` and a check. */
export async function registerInstance(agent: TestAgent, node: string, service: string, fields = {}): Promise<void> {
  await manage(agent, 'PUT', '/v1/catalog/register', {
    Node: node,
    Address: '10.0.0.1',
    Service: { Service: service, Connect: { Native: true }, ...fields },
    Check: { Name: service, ServiceID: service, Status: 'passing' },
  });
}

/**
 * Creates a node, key, session, config entry, event, prepared query and intention for each name. Every node has the
 * services `open` and `secret` and two gateways.
 */
export async function createObjects({ server, client }: ServerAndClient, names: readonly string[]): Promise<void> {
  const put = (path: string, body?: unknown) => manage(server, 'PUT', path, body);
  for (const name of names) {
    await registerInstance(server, name, 'open', { Tags: [`on-${name}`] });
    await registerInstance(server, name, 'secret');
    await registerInstance(server, name, 'open-gateway', { Kind: 'ingress-gateway', Connect: {} });
    await registerInstance(server, name, 'open-mesh', { Kind: 'mesh-gateway', Port: 1, Connect: {} });
    await put('/v1/coordinate/update', {
      Node: name,
      Coord: { Vec: [0, 0, 0, 0, 0, 0, 0, 0], Error: 1, Height: 1e-5 },
    });
    await put(`/v1/kv/${name}`, name);
    await put('/v1/session/create', { Node: name, Checks: [] });
    await put('/v1/config', { Kind: 'service-defaults', Name: name });
    await put(`/v1/event/fire/${name}`);
    await manage(server, 'POST', '/v1/query', { Name: name, Service: { Service: name } });
    const intention = { SourceName: name, DestinationName: name, Action: 'allow' };
    await manage(server, 'POST', '/v1/connect/intentions', intention);
  }
  const Listeners = names.map((Name, at) => ({ Port: 80 + at, Services: [{ Name }] }));
  await put('/v1/config', { Kind: 'ingress-gateway', Name: 'open-gateway', Listeners });
  for (const agent of [server, client]) {
    await manage(agent, 'PUT', '/v1/agent/service/register', { Name: 'local', Check: { TTL: '1h' } });
    for (const path of ['/v1/event/list', '/v1/coordinate/nodes']) await waitForNames(agent, path, names);
  }
}

/** Waits until the response for `path` contains all of the names. */
export async function waitForNames(agent: TestAgent, path: string, names: readonly string[]): Promise<void> {
  await waitUntil(path, async () => {
    const { text } = await agent.get(path, managementToken);
    return names.every((name) => text.includes(`"${name}"`));
  });
}
