// Sends real connections through the table that the built agent writes, while instances fail and stay registered.
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { namespacesSkipReason } from '../../helpers/agents/namespaces.ts';
import { range, TableLab } from './table-lab.ts';

const timeout = 180_000;

describe.skipIf(namespacesSkipReason() !== undefined)('failover in the kernel', { timeout }, () => {
  let lab: TableLab;

  const call = (from: keyof TableLab['callers'], address: string, count: number, intervalMs = 20) =>
    lab.callers[from].run('call', { address, port: 80, count, intervalMs });
  const respondersOf = (results: Record<string, number>): string[] => Object.keys(results).sort();

  beforeAll(async () => {
    lab = new TableLab();
    await lab.startAgent();
  }, timeout);
  afterAll(() => lab?.close());

  describe.concurrent.each(['container', 'host'] as const)('a caller on the %s', (from) => {
    test.each([
      ['silent', 'drop'],
      ['refusing', 'tcp dport 80 reject with tcp reset'],
      ['firewalled', 'reject with icmp type admin-prohibited'],
    ])('loses no connection to a %s replica', async (kind, action) => {
      const { address, targets } = await lab.service(`${kind}-${from}`, 3);
      await lab.fail(targets.slice(0, 1), action);
      expect(respondersOf(await call(from, address, 100))).toEqual(targets.slice(1).sort());
    });

    // The table drops the SYN-ACK of a restarted local container in the same way, after conntrack has seen it.
    test('loses no connection to a replica whose SYN-ACK is dropped on this host', async () => {
      const { address, targets } = await lab.service(`restarted-${from}`, 3);
      await lab.addRules(
        lab.host,
        'filter hook prerouting priority -160',
        `ip saddr ${targets[0]!.split(':')[0]} drop`,
      );
      expect(respondersOf(await call(from, address, 100))).toEqual(targets.slice(1).sort());
    });

    test('loses no connection while two of three replicas are dead', async () => {
      const { address, targets } = await lab.service(`two-dead-${from}`, 3);
      await lab.fail(targets.slice(1), 'drop');
      expect(await call(from, address, 60, 50)).toEqual({ [targets[0]!]: 60 });
    });

    test('is refused if all replicas refuse, and if the name has none', async () => {
      const { address, targets } = await lab.service(`all-refuse-${from}`, 3);
      await lab.servers.run('close', targets);
      await lab.register(`empty-${from}`, '127.0.0.1:80');
      for (const each of [address, await lab.resolve(`empty-${from}`)]) {
        expect(await call(from, each, 20)).toEqual({ ECONNREFUSED: 20 });
      }
    });

    test('keeps the mark of another program, which is no number of a target', async () => {
      const { address, targets } = await lab.service(`marked-${from}`, 2);
      await lab.register(`marked-empty-${from}`, '127.0.0.1:80');
      const empty = await lab.resolve(`marked-empty-${from}`);
      const hook = from === 'host' ? 'output' : 'prerouting';
      await lab.addRules(
        lab.host,
        `filter hook ${hook} priority -160`,
        `ip daddr { ${address}, ${empty} } meta mark set 2 meta priority set 2`,
      );
      await lab.addRules(
        lab.host,
        'filter hook postrouting priority 200',
        `ct original ip daddr ${address} ct direction original meta mark != 2 drop`,
      );
      expect(respondersOf(await call(from, address, 40))).toEqual(targets.toSorted());
      expect(await call(from, empty, 10)).toEqual({ ECONNREFUSED: 10 });
    });

    test('gets a reset on an open connection to a dead host', async ({ expect }) => {
      const { address, targets } = await lab.service(`lost-${from}`, 1);
      expect(await lab.callers[from].run('open', address)).toBe(targets[0]);
      await lab.fail(targets, 'drop');
      const Checks = [{ CheckID: 'serfHealth', Name: 'agent', Status: 'critical' }];
      await lab.register(`lost-${from}`, targets[0]!, { Checks });
      await expect
        .poll(() => lab.nft(lab.host, 'list set ip portolan dead'))
        .toContain(`${targets[0]!.split(':')[0]} `);
      expect(await lab.callers[from].run('send')).toBe('ECONNRESET');
    });
  });

  describe.concurrent('retries', () => {
    test('the heavier of two replicas is dead', async () => {
      const { address, targets } = await lab.service('heavy', 2);
      await lab.register('heavy', targets[0]!, { Weights: { Passing: 15, Warning: 1 } });
      await lab.fail(targets.slice(0, 1), 'drop');
      expect(await call('container', address, 100)).toEqual({ [targets[1]!]: 100 });
    });

    test('two replicas restart in turn', async () => {
      const { address, targets } = await lab.service('in-turn', 2);
      await lab.servers.run('close', targets.slice(0, 1));
      expect(await call('container', address, 30, 50)).toEqual({ [targets[1]!]: 30 });
      await lab.servers.run('listen', targets.slice(0, 1));
      await lab.servers.run('close', targets.slice(1));
      expect(await call('container', address, 40, 50)).toEqual({ [targets[0]!]: 40 });
    });

    test('half of 20 replicas are dead', async () => {
      const { address, targets } = await lab.service('many', 20);
      await lab.fail(targets.slice(0, 10), 'drop');
      expect(respondersOf(await call('container', address, 400, 10))).toEqual(targets.slice(10).sort());
    });

    test('a SYN with TCP Fast Open is not sent to a second instance', async () => {
      // A cookie is valid for one address, so both instances have the same.
      const [host] = await lab.newAddresses(1);
      const targets = [`${host}:80`, `${host}:81`];
      await lab.servers.run('listen', targets);
      for (const target of targets) await lab.register('fast-open', target);
      const address = await lab.resolve('fast-open');
      const send = (path: string) =>
        lab.sh(lab.containers[0], `curl -s --noproxy '*' --tcp-fastopen -m 4 ${address}/${path} || true`);
      await send('cookie');
      await lab.addRules(lab.remote, 'filter hook postrouting priority 400', `ip saddr ${host} drop`);
      await Promise.all([1, 2, 3, 4].map((number) => send(`order-${number}`)));
      const orders = (await lab.servers.run('received')).flatMap((request) => /order-\d/.exec(request) ?? []);
      expect(orders.sort()).toEqual(['order-1', 'order-2', 'order-3', 'order-4']);
    });
  });

  // These run alone, because a target is also avoided if its callers get no CPU time for more than a second.
  describe('healthy replicas keep their share', () => {
    const loss = 'numgen random mod 100 < 3 drop';
    const expectEvenShares = (results: Record<string, number>, targets: readonly string[], count: number): void => {
      expect(respondersOf(results)).toEqual(targets.toSorted());
      for (const target of targets) expect(results[target], target).toBeGreaterThan((0.6 * count) / targets.length);
    };

    test('under packet loss, with and without a dead replica', async () => {
      const [healthy, degraded] = [await lab.service('lossy', 3), await lab.service('lossy-and-dead', 3)];
      await lab.fail([...healthy.targets, ...degraded.targets], `tcp flags syn ${loss}`);
      await lab.fail(degraded.targets.slice(0, 1), 'drop');
      const results = await Promise.all([healthy, degraded].map(({ address }) => call('container', address, 500, 10)));
      expectEvenShares(results[0]!, healthy.targets, 500);
      expectEvenShares(results[1]!, degraded.targets.slice(1), 500);
    });

    test('with two busy callers whose source ports collide', async () => {
      const { address, targets } = await lab.service('busy', 3);
      for (const container of lab.containers)
        await lab.sh(container, 'sysctl -qw net.ipv4.ip_local_port_range="40000 40599"');
      const results = await Promise.all([call('container', address, 500, 5), call('second', address, 500, 5)]);
      for (const each of results) expectEvenShares(each, targets, 500);
    });
  });

  // Without nf_conntrack_tcp_loose, conntrack rejects the next packet instead of creating an entry for it.
  test.each([
    ['container', 1],
    ['container', 0],
    ['host', 1],
    ['host', 0],
  ] as const)(
    'a connection from the %s is reset without its conntrack entry, and sends no data (tcp_loose = %i)',
    async (from, isLoose) => {
      const { address, targets } = await lab.service(`forgotten-${from}-${isLoose}`, 3);
      await lab.sh(lab.host, `sysctl -qw net.netfilter.nf_conntrack_tcp_loose=${isLoose}`);
      onTestFinished(async () => {
        await lab.sh(lab.host, 'sysctl -qw net.netfilter.nf_conntrack_tcp_loose=1');
      });
      expect(targets).toContain(await lab.callers[from].run('open', address));
      // The second host is also the default gateway, so it would see an untranslated packet too.
      const destinations = [address, ...targets.map((target) => target.split(':')[0])].join(', ');
      const countData = `ip daddr { ${destinations} } tcp flags & psh == psh counter`;
      const counter = await lab.addRules(lab.remote, 'filter hook prerouting priority -400', countData);

      await lab.recreateAddress();
      expect(await lab.callers[from].run('send')).toBe('ECONNRESET');
      expect(await lab.nft(lab.remote, `list table ip ${counter}`)).toContain('counter packets 0 ');
      expect(await lab.nft(lab.host, 'list set ip portolan refused')).not.toContain(`${address} `);
      expect(await lab.status(`forgotten-${from}-${isLoose}`)).toMatchObject({ connections: 1 });
    },
  );

  test('the agent reports what fails, and retries continue without it', async () => {
    const { address, targets } = await lab.service('blocked', 2);
    await lab.fail(targets.slice(0, 1), 'drop');
    await lab.register('gone', '127.0.0.1:80');
    const gone = await lab.resolve('gone');
    const problemsAfterCalls = async (): Promise<string[]> => {
      await Promise.all([call('container', address, 20), call('container', gone, 1)]);
      await lab.sh(lab.containers[0], `bash -c 'echo metric >/dev/udp/${address}/8125'`);
      return (await lab.problems()).map(({ code, subject }) => `${code} ${subject}`);
    };
    await expect
      .poll(problemsAfterCalls, { timeout: 120_000, interval: 1000 })
      .toEqual(
        expect.arrayContaining([
          `instance_unreachable ${targets[0]}`,
          'name_without_instance gone.virtual.consul',
          'virtual_addresses_limited udp blocked.virtual.consul',
        ]),
      );
    expect(await lab.status('blocked')).toMatchObject({ connections: expect.toSatisfy((count) => count >= 20) });

    const other = await lab.service('without-agent', 3);
    await lab.agent.kill();
    await lab.fail(other.targets.slice(0, 1), 'drop');
    expect(respondersOf(await call('container', other.address, 60))).toEqual(other.targets.slice(1).sort());
  });

  test('another machine cannot use a virtual address', async () => {
    await lab.sh(lab.remote, `ip route add ${range} via ${lab.host.address}`);
    const [address] = /198\.19\.\d+\.\d+/.exec(await lab.nft(lab.host, 'list map ip portolan any_port'))!;
    expect(await lab.servers.run('call', { address, port: 80, count: 3, intervalMs: 0 })).toEqual({ ECONNREFUSED: 3 });
  });
});
