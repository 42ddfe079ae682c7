// Checks the built agent's policy rules in the real kernel, on a host with several interfaces and routing tables.
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { bundle } from '../../helpers/agents/bundle.ts';
import { namespacesSkipReason } from '../../helpers/agents/namespaces.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { TableLab } from './table-lab.ts';

const timeout = 180_000;

describe.skipIf(namespacesSkipReason() !== undefined)('routing in the kernel', { timeout }, () => {
  let lab: TableLab;
  let before: { readonly detected: string; readonly routing: string };

  const sh = (script: string): Promise<string> => lab.sh(lab.host, script);
  const deviceTo = (destination: string): Promise<string> =>
    sh(`ip route get ${destination} 2>&1 | grep -o 'dev [^ ]*\\|unreachable'`);
  /** Returns what address detection and the search for real networks read, also in earlier versions. */
  const detected = (): Promise<string> => sh('cat /proc/net/route; ip -o address');
  const routing = (): Promise<string> => sh('ip rule; ip -4 route show table all; ip -brief link | cut -d " " -f 1');

  beforeAll(async () => {
    lab = new TableLab();
    await sh(`
      sysctl -qw net.ipv6.conf.all.disable_ipv6=1 net.ipv6.conf.default.disable_ipv6=1
      for name in wg0 mesh0 eth1; do ip link add $name up type bridge; done
      sysctl -qw net.ipv6.conf.default.disable_ipv6=0
      ip address add 10.8.0.11/24 dev wg0
      ip address add 10.1.0.11/8 dev eth1
      ip route add default via 10.1.0.1 table 100; ip rule add from 10.1.0.11 lookup 100
      ip route add 100.64.0.5 dev mesh0 table 52; ip rule add priority 5270 lookup 52`);
    before = { detected: await detected(), routing: await routing() };
    await lab.startAgent();
    for (const address of ['10.8.0.12', '100.64.0.5']) await lab.register('private', `${address}:80`);
    await lab.resolve('private');
    await waitUntil('the rules', async () => (await sh('ip rule')).match(/unreachable/g)?.length === 2);
  }, timeout);
  afterAll(() => lab?.close());

  test('the agent adds no address and no route to the main table', async () => {
    expect(await detected()).toBe(before.detected);
    expect((await lab.problems()).filter(({ code }) => code.startsWith('virtual_addresses'))).toEqual([]);
  });

  test("a response does not take the default route when the caller's network is gone", async () => {
    const { address, targets } = await lab.service('stream', 1);
    expect(await lab.callers.container.run('open', address)).toBe(targets[0]);
    const rule = `ip saddr ${address} counter`;
    const leaked = await lab.addRules(lab.remote, 'filter hook prerouting priority -400', rule);
    const arrived = await lab.addRules(lab.host, 'filter hook forward priority -20', 'ct direction reply counter');
    await sh('ip route delete 172.17.0.0/24');
    await lab.servers.run('broadcast');
    await expect.poll(() => lab.nft(lab.host, `list table ip ${arrived}`)).not.toContain('counter packets 0 ');
    await sh('ip route add 172.17.0.0/24 dev docker0 protocol kernel src 172.17.0.1');
    expect(await lab.nft(lab.remote, `list table ip ${leaked}`)).toContain('counter packets 0 ');
  });

  test("without the agent, missing routes fail, and the host's own routes apply", async () => {
    await lab.agent.kill();
    await sh('ip link set wg0 down; ip route flush table 52; ip route add 198.19.5.0/24 dev eth1');
    const expected = {
      '10.8.0.12': 'unreachable',
      '100.64.0.5': 'unreachable',
      '198.19.4.1': 'dev portolan0',
      '198.19.5.1': 'dev eth1',
      '10.9.0.1': 'dev eth1',
      '10.8.0.12 from 10.1.0.11': 'dev eth1',
      '192.0.2.1': 'dev eth0',
    };
    for (const [destination, device] of Object.entries(expected))
      expect(await deviceTo(destination), destination).toBe(device);
    await sh('ip link set wg0 up; ip route add 100.64.0.5 dev mesh0 table 52; ip route delete 198.19.5.0/24');
    expect([await deviceTo('10.8.0.12'), await deviceTo('100.64.0.5')]).toEqual(['dev wg0', 'dev mesh0']);
  });

  test('the removal restores the routing of the host', async () => {
    await sh(`${process.execPath} ${bundle} virtual-addresses remove`);
    expect(await routing()).toBe(before.routing);
  });
});
