// Tests an agent that listens on all addresses of a multi-homed host. Each response must come from the queried address,
// or `dig` drops it. The test needs root, because the hosts are network namespaces.
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { AgentProcess } from '../helpers/agents/agent-process.ts';
import { type Host, namespacesSkipReason, Network } from '../helpers/agents/namespaces.ts';
import { waitUntil } from '../helpers/wait.ts';
import { type Client, debianClient, describeWith } from '../helpers/programs/clients.ts';

const ports = { http: 28_500, dns: 8600 } as const;
/** The host's secondary address. The addresses in `later` are added after the agent has started. */
const second = '10.77.0.5';
const later = ['10.77.0.9', '10.77.0.10'] as const;
/** The addresses of the host and of a container on a bridge network. */
const gateway = '172.31.0.1';
const container = '172.31.0.2';
/** The host's IPv6 addresses. The last one is the gateway. */
const ownIpv6 = ['fd77::1', 'fd77::5', 'fd31::1'] as const;
const containerIpv6 = 'fd31::2';

const skipReason = namespacesSkipReason();
if (skipReason !== undefined) console.log(`DNS at several addresses: skipped, ${skipReason}`);

describe.skipIf(skipReason !== undefined)('a host with several addresses', () => {
  describeWith('DNS at several addresses', { dig: debianClient('dig') }, ({ dig }) => {
    let network: Network;
    let host: Host;
    let guest: Host;
    let agent: AgentProcess;

    /** @returns the address in the answer, or the error output of dig. */
    const resolve = (from: Host, { path, env }: Client, at: string, ...flags: readonly string[]): string => {
      const argv = [path, `@${at}`, '-p', String(ports.dns), '+short', 'consul.service.consul', ...flags];
      try {
        return from.run('env', `LD_LIBRARY_PATH=${env['LD_LIBRARY_PATH']}`, ...argv).trim();
      } catch (error) {
        return (error as { stdout: string }).stdout;
      }
    };
    const once = ['+tries=1', '+time=10'];

    beforeAll(async () => {
      network = new Network();
      host = network.addHost('host');
      guest = network.addHost('guest');
      host.run('ip', 'addr', 'add', `${second}/24`, 'dev', 'eth0');
      host.run('ip', 'addr', 'add', `${gateway}/24`, 'dev', 'eth0');
      guest.run('ip', 'addr', 'flush', 'dev', 'eth0', 'scope', 'global');
      guest.run('ip', 'addr', 'add', `${container}/24`, 'dev', 'eth0');
      guest.run('ip', 'route', 'add', 'default', 'via', gateway);
      for (const at of ownIpv6) host.run('ip', 'addr', 'add', `${at}/64`, 'dev', 'eth0', 'nodad');
      guest.run('ip', 'addr', 'add', `${containerIpv6}/64`, 'dev', 'eth0', 'nodad');
      guest.run('ip', 'route', 'add', 'default', 'via', ownIpv6[2]);
      agent = new AgentProcess({
        ports,
        address: host.address,
        netns: host.netnsPath,
        env: { DOCKER_HOST: 'unix:///nowhere' },
        args: ['-registrator=false', `-bind=${host.address}`, '-client=::'],
      });
      await agent.start();
      await waitUntil('the leader to register the service that the tests look up', async () =>
        (await agent.get('/v1/health/service/consul?passing')).text.includes('serfHealth'),
      );
    });
    afterAll(async () => {
      await agent?.close();
      network?.close();
    });

    test('the agent responds to a container on the primary, secondary and gateway addresses', () => {
      for (const at of [host.address, second, gateway]) {
        expect(resolve(guest, dig, at, ...once), `@${at}`).toBe(host.address);
      }
    });

    test('the agent responds to local programs on every loopback address', () => {
      for (const at of ['127.0.0.1', '127.0.0.2', '127.0.1.1', second]) {
        expect(resolve(host, dig, at, ...once), `@${at}`).toBe(host.address);
      }
    });

    test('the agent responds to the first query on a newly added address, and keeps working after addresses are removed', () => {
      for (const at of later) {
        host.run('ip', 'addr', 'add', `${at}/24`, 'dev', 'eth0');
        expect(resolve(guest, dig, at, ...once), `@${at}`).toBe(host.address);
        host.run('ip', 'addr', 'del', `${at}/24`, 'dev', 'eth0');
      }
      expect(resolve(guest, dig, second, ...once)).toBe(host.address);
    });

    test('the agent responds on every IPv6 address, including the link-local one', () => {
      const link = /inet6 (fe80:[^/]+)/.exec(host.run('ip', 'addr', 'show', 'dev', 'eth0'))![1]!;
      for (const at of [...ownIpv6, `${link}%eth0`]) {
        expect(resolve(guest, dig, at, ...once), `@${at}`).toBe(host.address);
      }
    });
  });
});
