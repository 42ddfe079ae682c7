// Tests how the table's packets pass Docker's filter, with each firewall of Docker and after changes of the host's firewall.
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { HostPrograms, removeRules } from '../../../../src/host/virtual-addresses/index.ts';
import { containerMeta, ownAddress, SimulatedHost } from './simulated-host.ts';

const labelRule = '-m conntrack --ctstate DNAT -m connlabel --label 126 -j ACCEPT';
const markRule = '-m conntrack --ctstate DNAT -m mark --mark 0x1000000/0x1000000 -j ACCEPT';
const web = { Service: 'web', Port: 32_768, Meta: containerMeta('a', 80, { 'portolan-cluster-port': '56001' }) };
const webPort = { serviceId: 'web', clusterPort: 56_001 };
const db = { Service: 'db', Port: 56_002, Meta: containerMeta('b', 5432, { 'portolan-cluster-port': '56002' }) };
const dbPort = {
  ...{ serviceId: 'db', address: '172.17.0.3', port: 5432, hardwareAddress: 'aa:00:00:00:00:02' },
  ...{ clusterPort: 56_002, publishedOn: undefined },
};
const restartAdvice = { subject: 'docker-rules', remedy: expect.stringMatching(/^Restart Docker/) };
/** The interval between two checks of Docker's filter, and the time after which a new agent has only those, in ms. */
const [checkMs, idleMs] = [8000, 30_000];
let host: SimulatedHost;

beforeEach(async () => void (host = await SimulatedHost.start()));
afterEach(() => host.virtual.stop());

const isMarking = (): boolean => host.kernel.keys('marked').length > 0;
const commandsOf = (program: string): string[] => host.kernel.commands.filter((each) => each.startsWith(program));

describe('with iptables', () => {
  test("the rule follows the user's rules, precedes Docker's RETURN, and is restored", async () => {
    host.kernel.dockerUser = { 'iptables-legacy': ['-i eth1 -j DROP', '-j RETURN'] };
    await host.setLocal([db], [dbPort]);
    expect(host.kernel.dockerUser['iptables-legacy']).toEqual(['-i eth1 -j DROP', labelRule, '-j RETURN']);
    await host.clock.advance(idleMs);
    for (const rules of [[labelRule, '-i eth2 -j DROP'], ['-i eth2 -j DROP']]) {
      host.kernel.dockerUser = { 'iptables-legacy': rules };
      await host.clock.advance(checkMs);
      expect(rules).toEqual(['-i eth2 -j DROP', labelRule]);
    }
  });

  test.each([false, true])('no packet is marked, with docker_accepts_mark = %s', async (dockerAcceptsMark) => {
    await host.restart({ dockerAcceptsMark });
    await host.setLocal([db], [dbPort]);
    expect([host.kernel.dockerUser['iptables-nft'], isMarking()]).toEqual([[labelRule, '-j RETURN'], false]);
  });

  test('an unused DOCKER-USER in the other backend gets no rule', async () => {
    host.kernel.dockerUser = { 'iptables-nft': [], 'iptables-legacy': [] };
    host.kernel.forward = { 'iptables-nft': ['-A FORWARD -j DOCKER-USER'] };
    await host.setLocal([db], [dbPort]);
    expect(host.kernel.dockerUser).toEqual({ 'iptables-nft': [], 'iptables-legacy': [labelRule] });
  });

  test('the rule is added although iptables cannot list FORWARD', async () => {
    host.kernel.rejectIptables = (command) =>
      command.endsWith('FORWARD') ? "chain `FORWARD' in table `filter' is incompatible, use 'nft' tool." : undefined;
    await host.setLocal([db], [dbPort]);
    expect([host.kernel.dockerUser['iptables-nft'], host.problems.current]).toEqual([[labelRule, '-j RETURN'], []]);
  });

  test('a kernel without the label match gets the mark, and the match is not tried again', async () => {
    host.kernel.rejectIptables = (command) => (command.includes('connlabel') ? 'RULE_INSERT failed' : undefined);
    await host.setLocal([db], [dbPort]);
    await host.clock.advance(30_000);
    expect([host.kernel.dockerUser['iptables-nft'], isMarking()]).toEqual([[markRule, '-j RETURN'], true]);
    expect([await host.targets('db'), host.problems.current]).toEqual([['172.17.0.3:5432'], []]);
    expect(commandsOf('iptables').filter((command) => command.includes('connlabel'))).toHaveLength(2);
  });

  test('if the table does not say whether it marks packets, they keep the mark until the new rule is in place', async () => {
    await host.setLocal([db], [{ ...dbPort, firewall: undefined }]);
    host.virtual.stop();
    host.kernel.sets!.delete('marked');
    const rules = (host.kernel.dockerUser['iptables-nft'] = [markRule]);
    const passes: boolean[] = [];
    const observe = (): undefined =>
      void passes.push(rules.includes(labelRule) || !host.kernel.sets!.has('marked') || isMarking());
    host.kernel.reject = host.kernel.rejectIptables = observe;
    await host.restart();
    expect([new Set(passes), rules, isMarking()]).toEqual([new Set([true]), [labelRule], false]);
  });

  test('a restart of the agent marks no packet in between', async () => {
    await host.setLocal([db], [dbPort]);
    await host.restart();
    expect(host.kernel.batches.join()).not.toContain('portolan marked { tcp');
  });

  test('the removal deletes the rules of both kinds', async () => {
    host.virtual.stop();
    host.kernel.dockerUser = { 'iptables-nft': [labelRule, '-i eth1 -j DROP', markRule] };
    await removeRules(new HostPrograms(host.kernel));
    expect([host.kernel.dockerUser['iptables-nft'], commandsOf('iptables-legacy')]).toEqual([['-i eth1 -j DROP'], []]);
  });
});

describe("when the user's rules return packets from DOCKER-USER", () => {
  const [userJump, dockerJump] = ['-j DOCKER-USER', '-j DOCKER-FORWARD'];
  const permit = '-s 10.0.0.0/8 -j RETURN';
  const forward = (): string[] | undefined =>
    host.kernel.forward['iptables-nft']?.map((line) => line.replace('-A FORWARD ', ''));
  const setForward = (...rules: readonly string[]): void => {
    host.kernel.forward = { 'iptables-nft': rules.map((rule) => `-A FORWARD ${rule}`) };
  };

  beforeEach(async () => {
    host.kernel.dockerUser = { 'iptables-nft': [permit, '-j RETURN'] };
    await host.setLocal([db], [dbPort]);
  });

  test.each([
    [permit, [labelRule]],
    ['-i eth1 -g own-chain', [labelRule]],
    ['-m comment --comment all -j RETURN', [labelRule]],
    ['-j own-chain', []],
    ['-s 10.0.0.0/8 -j ACCEPT', []],
  ])('after the rule "%s" is appended, FORWARD has the copies %j', async (rule, copies) => {
    const rules = (host.kernel.dockerUser['iptables-nft'] = [labelRule]);
    await host.clock.advance(checkMs);
    expect(forward()).toEqual([userJump, dockerJump]);
    rules.push(rule);
    await host.clock.advance(checkMs);
    expect([rules, forward()]).toEqual([
      [rule, labelRule],
      [userJump, ...copies, dockerJump],
    ]);
  });

  test.each([
    ['Docker has moved its rules before it', [userJump, dockerJump, labelRule], []],
    ['it precedes the jump', [labelRule, userJump, dockerJump], []],
    ['saved rules have duplicated it', [userJump, labelRule, dockerJump, labelRule, markRule], []],
    ['another program has the first rule', ['-j ts-forward', userJump, dockerJump], ['-j ts-forward']],
  ])('the copy directly follows the jump after the next check if %s', async (_, rules, first) => {
    setForward(...rules);
    await host.clock.advance(checkMs);
    expect(forward()).toEqual([...first, userJump, labelRule, dockerJump]);
  });

  test('the copy is deleted if the jump is gone', async () => {
    setForward(labelRule, dockerJump);
    await host.clock.advance(checkMs);
    expect(forward()).toEqual([dockerJump]);
  });

  test('a copy that a concurrent change has put before the jump is deleted at once', async () => {
    setForward(userJump, dockerJump);
    host.kernel.rejectIptables = (command) => {
      if (command.includes('-I FORWARD')) setForward('-j ts-forward', userJump, dockerJump);
      return undefined;
    };
    while (forward()![0] === userJump) await host.clock.advance(1000);
    expect(forward()).toEqual(['-j ts-forward', userJump, dockerJump]);
  });

  test('an idle agent reads FORWARD at each check only while it needs the copy', async () => {
    const startsInTenChecks = async (): Promise<number> => {
      await host.clock.advance(idleMs);
      const before = commandsOf('iptables').length;
      await host.clock.advance(10 * checkMs);
      return commandsOf('iptables').length - before;
    };
    expect(await startsInTenChecks()).toBe(20);
    host.kernel.dockerUser = { 'iptables-nft': ['-i eth1 -j DROP'] };
    expect(await startsInTenChecks()).toBe(11);
  });

  test('a change of iptables_match replaces both rules, and every packet passes meanwhile', async () => {
    const passes = new Set<boolean>();
    const observe = (): undefined => {
      const rules = forward()!;
      passes.add(rules.includes(labelRule) || (rules.includes(markRule) && isMarking()));
    };
    host.kernel.reject = host.kernel.rejectIptables = observe;
    for (const [iptablesMatch, rule] of [
      ['mark', markRule],
      ['auto', labelRule],
    ] as const) {
      await host.restart({ iptablesMatch });
      expect([host.kernel.dockerUser['iptables-nft'], forward(), isMarking(), passes]).toEqual([
        [permit, rule, '-j RETURN'],
        [userJump, rule, dockerJump],
        rule === markRule,
        new Set([true]),
      ]);
    }
  });

  test('the removal deletes every copy, although DOCKER-USER is gone', async () => {
    host.virtual.stop();
    host.kernel.dockerUser = {};
    setForward(labelRule, dockerJump, markRule, labelRule);
    await removeRules(new HostPrograms(host.kernel));
    expect(forward()).toEqual([dockerJump]);
  });
});

describe("when the host's iptables lacks the label match", () => {
  test.each([
    ['auto', markRule],
    ['label', labelRule],
  ] as const)('iptables_match = %s selects the rule "%s"', async (iptablesMatch, rule) => {
    await host.restart({ iptablesMatch });
    await host.setLocal([db], [{ ...dbPort, firewall: 'iptables-without-connlabel' }]);
    expect([host.kernel.dockerUser['iptables-nft'], isMarking()]).toEqual([[rule, '-j RETURN'], rule === markRule]);
  });

  test('a rule with the label is deleted even where no packet reaches it', async () => {
    host.kernel.dockerUser = { 'iptables-nft': ['-j RETURN', labelRule] };
    await host.restart({ iptablesMatch: 'mark' });
    await host.setLocal([db], [dbPort]);
    expect(host.kernel.dockerUser['iptables-nft']).toEqual([markRule, '-j RETURN']);
  });
});

describe("when Docker's rules are missing", () => {
  test('every port stays open, and the advice is to restart Docker', async () => {
    await host.setLocal([web, db], [webPort, dbPort]);
    host.kernel.dockerUser = {};
    await host.clock.advance(2500);
    expect([await host.targets('web'), await host.targets('db')]).toEqual([['172.17.0.2:80'], ['172.17.0.3:5432']]);
    expect([host.kernel.keys('cluster_ports'), host.problems.current]).toMatchObject([
      ['56001', '56002'],
      [restartAdvice],
    ]);
    expect(commandsOf('iptables-legacy')).toEqual([]);

    host.kernel.dockerUser = { 'iptables-nft': [] };
    await host.clock.advance(2500);
    expect([host.kernel.dockerUser['iptables-nft'], host.problems.current]).toEqual([[labelRule], []]);
  });

  test('a published port is called through the proxy if the policy drops forwarded packets', async () => {
    host.kernel.dockerUser = {};
    host.kernel.forward = { 'iptables-nft': ['-P FORWARD DROP'] };
    await host.setLocal([web, db], [webPort, dbPort]);
    expect([await host.targets('web'), await host.targets('db')]).toEqual([
      [`${ownAddress}:32768`],
      ['172.17.0.3:5432'],
    ]);
    expect(host.problems.current).toMatchObject([restartAdvice]);
  });

  test.each([
    ['with calls', 12_500],
    ['without calls', 70_000],
  ])('a flush of FORWARD alone is noticed on a host %s', async (kind, withinMs) => {
    await host.setLocal([db], [dbPort]);
    await host.clock.advance(idleMs);
    if (kind === 'with calls') host.kernel.observe('attempted', '1');
    host.kernel.forward = { 'iptables-nft': [] };
    await host.clock.advance(withinMs);
    expect(host.problems.current).toMatchObject([restartAdvice]);
  });

  test('the legacy backend is not read unless its module is loaded', async () => {
    host.kernel.dockerUser = {};
    host.procFiles['/proc/modules'] = 'ip_tables 36864 0 - Live\nx_tables 61440 2 nft_compat,ip_tables, Live\n';
    await host.setLocal([db], [dbPort]);
    expect([commandsOf('iptables-legacy'), host.problems.current]).toMatchObject([[], [restartAdvice]]);
  });

  test('there is no problem if Docker is told not to use iptables', async () => {
    const Options = {
      'com.docker.network.bridge.default_bridge': 'true',
      'com.docker.network.bridge.enable_ip_masquerade': 'false',
    };
    host.networks = [{ Id: 'a'.repeat(64), Driver: 'bridge', Options }];
    host.kernel.dockerUser = {};
    await host.restart();
    await host.setLocal([db], [dbPort]);
    expect([await host.targets('db'), host.problems.current]).toEqual([['172.17.0.3:5432'], []]);
  });
});

describe('when the agent cannot run iptables', () => {
  test.each([
    [{ exitCode: 127 }, /^Install the package iptables\.$/],
    ["can't initialize iptables table `filter': Permission denied (you must be root)", /NET_RAW/],
  ])('a published port works through the proxy, and an unpublished one is refused (%j)', async (failure, remedy) => {
    host.kernel.rejectIptables = () => failure;
    await host.setLocal([web], [webPort]);
    expect([await host.targets('web'), host.problems.current]).toEqual([[`${ownAddress}:32768`], []]);
    await host.setLocal([web, db], [webPort, dbPort]);
    expect([await host.targets('db'), host.kernel.keys('cluster_ports')]).toEqual([[], ['56001']]);
    expect(host.problems.current).toMatchObject([
      { subject: 'docker-filter', cause: expect.stringMatching(/: db\.$/), remedy: expect.stringMatching(remedy) },
    ]);

    host.kernel.rejectIptables = () => undefined;
    await host.clock.advance(2500);
    expect([await host.targets('db'), host.problems.current]).toEqual([['172.17.0.3:5432'], []]);
  });

  test('without the proxy, a local instance is skipped and reported', async () => {
    host.kernel.rejectIptables = () => ({ exitCode: 127 });
    host.procFiles['/proc/sys/net/ipv4/conf/docker0/route_localnet'] = '1\n';
    await host.setLocal([web], [webPort]);
    expect([await host.targets('web'), host.problems.current]).toMatchObject([[], [{ subject: 'userland-proxy' }]]);
  });

  test('docker_accepts_mark keeps the ports open', async () => {
    host.kernel.rejectIptables = () => ({ exitCode: 127 });
    await host.restart({ dockerAcceptsMark: true });
    await host.setLocal([db], [dbPort]);
    expect([await host.targets('db'), isMarking()]).toEqual([['172.17.0.3:5432'], true]);
    expect(host.problems.current).toMatchObject([{ subject: 'docker-rules', remedy: 'Install the package iptables.' }]);
  });
});

describe('without iptables', () => {
  test("Docker's nftables backend without the setting refuses unpublished ports, although DOCKER-USER is left", async () => {
    await host.setLocal([db], [{ ...dbPort, firewall: 'nftables' }]);
    expect([await host.targets('db'), host.kernel.keys('cluster_ports'), commandsOf('iptables')]).toEqual([[], [], []]);
    expect(host.problems.current).toMatchObject([
      { subject: 'docker-filter', remedy: expect.stringMatching(/^Set "bridge-accept-fwmark".*docker_accepts_mark/) },
    ]);
  });

  test.each([
    ["Docker's nftables backend", { firewall: 'nftables' }, true],
    ['a Docker that does not name its firewall', { firewall: undefined }, true],
    ['Podman', { engine: 'podman', firewall: undefined }, false],
  ] as const)('%s needs no rule with docker_accepts_mark', async (_, fields, needsMark) => {
    await host.restart({ dockerAcceptsMark: true });
    await host.setLocal([db], [{ ...dbPort, ...fields }]);
    expect([await host.targets('db'), isMarking(), commandsOf('iptables')]).toEqual([
      ['172.17.0.3:5432'],
      needsMark,
      [],
    ]);
  });
});
