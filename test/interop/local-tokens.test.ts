// Tests that a Portolan server reports the datacenter of a local token, because a Consul client accepts the token only
// with that information.
import { expect, onTestFinished, test } from 'vitest';
import {
  createPolicy,
  createToken,
  denyByDefault,
  managementToken,
  primaryAcl,
  waitForStatus,
} from '../helpers/agents/acl.ts';
import { TestAgent } from '../helpers/agents/test-agent.ts';
import { freePorts } from '../helpers/free-ports.mjs';
import { waitUntil } from '../helpers/wait.ts';
import { describeWith, realConsul } from '../helpers/programs/clients.ts';
import { RealCluster } from './support/real-cluster.ts';

describeWith('local tokens', { consul: realConsul() }, ({ consul }) => {
  test('a Consul client enforces the permissions of a local token that a Portolan server created', async () => {
    const server = await TestAgent.start({ config: { acl: primaryAcl, primary_datacenter: 'dc1' } });
    onTestFinished(() => server.close());
    await waitForStatus(server, '/v1/acl/tokens', managementToken, 200);
    const policy = await createPolicy(server, 'service "web" { policy = "write" }');
    const writer = await createToken(server, { Local: true, Policies: [policy] });
    const unprivileged = await createToken(server, { Local: true });

    const [http, dns, rpc, serfLan, serfWan] = await freePorts(5);
    const ports = { http: http!, dns: dns!, server: rpc!, serfLan: serfLan!, serfWan: serfWan! };
    const cluster = new RealCluster(consul, ports, { acl: denyByDefault, primary_datacenter: 'dc1' });
    onTestFinished(() => cluster.close());
    const retry_join = [`127.0.0.1:${server.ports.serf_lan}`];
    const client = await cluster.startClient('consul-client', '127.0.0.1', { retry_join });
    // Wait until the Consul client has left legacy ACL mode, because it cannot resolve any of these tokens before that.
    await waitUntil('the client to resolve a global token', async () => {
      const response = await fetch(`${client.http}/v1/agent/self`, { headers: { 'X-Consul-Token': managementToken } });
      return response.ok;
    });

    const register = async (token: string): Promise<number> => {
      const request = { method: 'PUT', headers: { 'X-Consul-Token': token }, body: '{"Name":"web"}' };
      return (await fetch(`${client.http}/v1/agent/service/register`, request)).status;
    };
    expect(await register(unprivileged.SecretID)).toBe(403);
    expect(await register(writer.SecretID)).toBe(200);
    expect(await register(writer.SecretID)).toBe(200);
  });
});
