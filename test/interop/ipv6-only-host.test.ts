// Tests address detection on a host whose only external addresses are IPv6 addresses. The test needs root, because the
// hosts are network namespaces.
import { expect, onTestFinished, test } from 'vitest';
import { AgentProcess } from '../helpers/agents/agent-process.ts';
import { namespacesSkipReason, Network } from '../helpers/agents/namespaces.ts';
import { waitUntil } from '../helpers/wait.ts';

const skipReason = namespacesSkipReason();
if (skipReason !== undefined) console.log(`IPv6-only host: skipped, ${skipReason}`);

test.skipIf(skipReason !== undefined)(
  'an agent on an IPv6-only host with a docker0 bridge advertises an IPv6 address and accepts connections on it',
  async () => {
    const network = new Network();
    onTestFinished(() => network.close());
    const host = network.addHost('host');
    const peer = network.addHost('peer');
    // The IPv4 interface is renamed to docker0. The test uses it to reach the HTTP API.
    host.run('ip', 'link', 'set', 'eth0', 'down');
    host.run('ip', 'link', 'set', 'eth0', 'name', 'docker0', 'up');
    host.run('ip', 'link', 'add', 'uplink', 'up', 'type', 'veth', 'peer', 'name', 'uplink', 'netns', peer.netns);
    peer.run('ip', 'link', 'set', 'uplink', 'up');
    peer.run('ip', 'addr', 'add', 'fd77::1/64', 'dev', 'uplink', 'nodad');
    // The host has two addresses, so the agent needs the IPv6 default route to choose one.
    const addresses = ['fd77::5', 'fd77::6'];
    for (const address of addresses) host.run('ip', 'addr', 'add', `${address}/64`, 'dev', 'uplink', 'nodad');
    host.run('ip', 'route', 'add', 'default', 'via', 'fd77::1');
    await waitUntil('the links to be up', () =>
      ['docker0', 'uplink'].every((name) => host.run('ip', 'link', 'show', name).includes('state UP')),
    );

    const agent = new AgentProcess({
      ports: { http: 28_500, dns: 8600 },
      address: host.address,
      netns: host.netnsPath,
      env: { DOCKER_HOST: 'unix:///nonexistent' },
      args: ['-registrator=false', '-bind=0.0.0.0'],
    });
    onTestFinished(() => agent.close());
    await agent.start();

    const [member] = (await agent.get('/v1/agent/members')).json as [{ Addr: string; Tags: { port: string } }];
    expect(addresses).toContain(member.Addr);
    for (const port of [agent.gossipPort, member.Tags.port]) {
      expect(() => peer.run('bash', '-c', `: < /dev/tcp/${member.Addr}/${port}`)).not.toThrow();
    }
  },
  120_000,
);
