// Runs Portolan, Serf 0.9.4 and Consul 1.8.7 members on nine hosts of one network. All must agree on joins, leaves,
// crashes, pauses, partitions and name conflicts. The simulations assert the detection times.
// @schedule alone, because a member that gets no CPU time would be suspected.
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { encodeUserEvent } from '../../src/base/codec/index.ts';
import { type Host, namespacesSkipReason, Network } from '../helpers/agents/namespaces.ts';
import { countFrom, sizeOf } from '../helpers/settings.ts';
import { waitUntil } from '../helpers/wait.ts';
import { ConsulPeer, hasProgram, type PeerMember, SerfPeer } from './support/gossip-peers.ts';
import { type MemberConfig, PortolanMemberProcess } from './support/portolan-member.ts';

/** The duration of the idle phase (ms). Within 10 s, each member probes all eight others. */
const idleMs = countFrom('PORTOLAN_SOAK_MS', sizeOf({ quick: 20_000, soak: 60_000 }));
/**
 * The timeout for the pool to recover from a partition (ms). Each side tries to reconnect every 30 s, with a
 * probability that depends on the number of failed members.
 */
const healLimitMs = 300_000;
/**
 * The timeout for an update to reach every member (ms). If gossip misses a member, the update arrives through
 * push/pull, which first runs 30 to 60 s after a member's start.
 */
const pushPullLimitMs = 120_000;
/** The interval for polling the member lists (ms). */
const pollMs = 250;
/** The time for gossip to reach all members, with a margin for a busy machine. */
const spreadMs = 5_000;

const skipReason = namespacesSkipReason() ?? ((await hasPeers()) ? undefined : 'the real serf and consul are missing');
if (skipReason !== undefined) console.log(`gossip between namespaces: skipped, ${skipReason}`);

async function hasPeers(): Promise<boolean> {
  return (await hasProgram('serf')) && (await hasProgram('consul'));
}

interface Observer {
  readonly name: string;
  readonly log: string;
  members(): Promise<readonly PeerMember[]>;
  kill(): Promise<void>;
  signal(name: NodeJS.Signals): void;
}

class Machines {
  readonly network = new Network();
  readonly #processes: Observer[] = [];

  host(name: string): Host {
    return this.network.hosts.find((host) => host.name === name) ?? this.network.addHost(name);
  }

  async own(name: string, host: Host, options: Partial<MemberConfig> = {}): Promise<PortolanMemberProcess> {
    const config: MemberConfig = {
      name,
      address: host.address,
      port: 7946,
      tags: { role: 'web', from: 'portolan' },
      settings: 'serf',
      ...options,
    };
    return this.#keep(await PortolanMemberProcess.start(config, enter(host)));
  }

  async serf(name: string, host: Host, args: readonly string[] = []): Promise<SerfPeer> {
    const { address, directory } = host;
    return this.#keep(await SerfPeer.start({ name, address, directory, args, enter: enter(host) }));
  }

  async consul(name: string, host: Host, args: readonly string[] = []): Promise<ConsulPeer> {
    const { address, directory } = host;
    return this.#keep(await ConsulPeer.start({ name, address, directory, args, enter: enter(host) }));
  }

  async close(): Promise<void> {
    for (const process of this.#processes) await process.kill();
    this.network.close();
  }

  #keep<T extends Observer>(process: T): T {
    this.#processes.push(process);
    return process;
  }
}

const enter = (host: Host): readonly string[] => ['nsenter', `--net=${host.netnsPath}`];
const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

/** Waits until every observer lists every name with this status. */
async function untilAllSee(
  observers: readonly Observer[],
  names: readonly string[],
  status: string,
  limitMs = pushPullLimitMs,
): Promise<void> {
  let seen = '';
  await waitUntil(
    () => `all to see ${names.join()} as ${status}: ${seen}`,
    async () => {
      // Each poll of Serf spawns a process, so poll slowly to leave CPU time for the members.
      await sleep(pollMs);
      const lists = await Promise.all(observers.map((observer) => observer.members()));
      seen = lists
        .map((list, i) => `\n${observers[i]!.name}: ${list.map((m) => `${m.name}=${m.status}`).join(' ')}`)
        .join('');
      return lists.every((list) => names.every((name) => list.find((m) => m.name === name)?.status === status));
    },
    limitMs,
  );
}

/**
 * Waits until both members have acknowledged a probe of the other. A member learns another's network coordinate only
 * from such an acknowledgement.
 */
async function untilProbed(own: PortolanMemberProcess, serf: SerfPeer): Promise<void> {
  await waitUntil(
    `${own.name} and ${serf.name} to acknowledge each other's probes`,
    async () =>
      (await own.send<boolean>({ op: 'hasCoordinate', name: serf.name })) &&
      (await serf.command('rtt', own.name).then(Boolean, () => false)),
    pushPullLimitMs,
  );
}

const namesOf = (observers: readonly Observer[]): readonly string[] => observers.map(({ name }) => name);
const tagsOf = (members: readonly PeerMember[]): unknown =>
  Object.fromEntries(members.map(({ name, tags }) => [name, tags]));
/** Matches the log lines of Serf, Consul and Portolan about an unresponsive member. */
const suspicion = /Suspect \S+ has failed|Marking \S+ as failed|marking a member as suspect|marking as failed/;

describe.skipIf(skipReason !== undefined)('a mixed pool of nine machines', { timeout: 400_000 }, () => {
  let machines: Machines;
  let own: PortolanMemberProcess[];
  let serfs: SerfPeer[];
  let consuls: ConsulPeer[];
  const all = (): readonly Observer[] => [...own, ...serfs, ...consuls];
  const without = (...gone: readonly Observer[]): readonly Observer[] => all().filter((one) => !gone.includes(one));
  const hostOf = (name: string): Host => machines.host(name);

  beforeAll(async () => {
    machines = new Machines();
    own = await Promise.all(['p1', 'p2', 'p3'].map((name) => machines.own(name, hostOf(name))));
    serfs = await Promise.all(['s1', 's2', 's3'].map((name) => machines.serf(name, hostOf(name), ['-tag=role=web'])));
    consuls = await Promise.all(
      ['c1', 'c2', 'c3'].map((name, i) =>
        machines.consul(name, hostOf(name), i === 0 ? ['-server', '-bootstrap-expect=1'] : []),
      ),
    );
  }, 120_000);
  afterAll(() => machines?.close());

  test('Portolan, Serf and Consul members can join each other, and all nine then list the same members and tags', async () => {
    const ownJoin = async (member: PortolanMemberProcess, ...addresses: string[]): Promise<void> => {
      expect(await member.send({ op: 'join', addresses })).toMatchObject({ errors: [] });
    };
    await ownJoin(own[0]!, hostOf('s1').address);
    await serfs[1]!.command('join', hostOf('p1').address);
    await serfs[2]!.command('join', hostOf('p2').address);
    await ownJoin(own[1]!, `${hostOf('c1').address}:8301`);
    await consuls[1]!.request('PUT', `agent/join/${hostOf('p3').address}:7946`);
    await consuls[2]!.request('PUT', `agent/join/${hostOf('c1').address}`);
    await ownJoin(own[2]!, hostOf('p1').address, hostOf('p2').address);
    await untilAllSee(all(), namesOf(all()), 'alive');
    await own[0]!.send({ op: 'tags', tags: { role: 'db', from: 'portolan' } });
    await serfs[0]!.command('tags', '-set', 'rack=7');
    await waitUntil(
      'equal tags everywhere',
      async () => {
        const lists = await Promise.all(all().map((observer) => observer.members()));
        const wanted = tagsOf(lists[3]!);
        expect(wanted).toMatchObject({ c2: { role: 'node', dc: 'dc1' } });
        const isNew = JSON.stringify(wanted).includes('"rack":"7"') && JSON.stringify(wanted).includes('"role":"db"');
        return isNew && lists.every((list) => JSON.stringify(sorted(tagsOf(list))) === JSON.stringify(sorted(wanted)));
      },
      pushPullLimitMs,
    );
  });

  test('user events are delivered in both directions exactly once', async () => {
    await own[0]!.send({ op: 'event', name: 'deploy', payload: 'from portolan' });
    await serfs[1]!.command('event', 'restart', 'from serf');
    await consuls[0]!.request('PUT', 'event/fire/hello', 'from consul');
    const received = async (member: PortolanMemberProcess, event: string): Promise<number> =>
      (await member.send<string[]>({ op: 'events' })).filter((text) => text.startsWith(event)).length;
    await waitUntil(
      'all members to receive all events',
      async () => {
        for (const { events } of serfs) {
          if (!events.includes('deploy from portolan') || !events.includes('restart from serf')) return false;
        }
        for (const member of own) {
          for (const event of ['deploy from portolan', 'restart from serf', 'consul:event:hello']) {
            if ((await received(member, event)) === 0) return false;
          }
        }
        return true;
      },
      pushPullLimitMs,
    );
    await sleep(spreadMs);
    for (const member of own) expect(await received(member, 'restart')).toBe(1);
    for (const { events } of serfs) expect(events.filter((event) => event.startsWith('deploy')).length).toBe(1);
  });

  test('Consul lists an event from Portolan', async () => {
    const filters = { NodeFilter: '', ServiceFilter: '', TagFilter: '' };
    const ID = '79d7b3b0-636d-fbbe-b930-467b2a1f7c85';
    const event = encodeUserEvent({ ID, Name: 'greeting', Payload: Buffer.from('x'), ...filters, Version: 1 });
    await own[1]!.send({ op: 'event', name: 'consul:event:greeting', payload: [...event] });
    const isListed = async (): Promise<boolean> => (await consuls[1]!.request('GET', 'event/list')).includes(ID);
    await waitUntil('consul to list the event', isListed, pushPullLimitMs);
  });

  test('only the members that match the filter of a query respond', async () => {
    await waitUntil('the responses of the named members', async () => {
      const { Responses } = await serfs[0]!.query(
        'uptime',
        'now',
        '-relay-factor=1',
        '-node=p1',
        '-node=p2',
        '-node=s2',
      );
      return Object.keys(Responses).toSorted().join() === 'p1,p2,s2';
    });
    await waitUntil('the acks and responses of the members with the tag', async () => {
      const query = { op: 'query', name: 'uptime', payload: 'now', tags: { rack: '^[67]$' } } as const;
      const { acks, responses } = await own[0]!.send<{ acks: string[]; responses: object }>(query);
      return acks.join() === 's1' && Object.keys(responses).join() === 's1';
    });
  });

  test('queries are delivered in both directions', async () => {
    const wanted = ['p1', 'p2', 'p3', 's1', 's2', 's3'];
    // Queries spread only by gossip and can miss a member, so retry.
    await waitUntil('serf to receive all responses', async () => {
      const { Responses } = await serfs[0]!.query('uptime', 'now', '-relay-factor=2');
      return Object.keys(Responses).toSorted().join() === wanted.join() && Responses['p2']!.startsWith('up p2 now');
    });
    await waitUntil('portolan to receive all responses and the acks from consul', async () => {
      const { acks, responses } = await own[0]!.send<{ acks: string[]; responses: Record<string, string> }>({
        op: 'query',
        name: 'uptime',
        payload: 'now',
      });
      return (
        Object.keys(responses).toSorted().join() === wanted.join() &&
        responses['s2']!.startsWith('up s2 now') &&
        acks.toSorted().join() === ['c1', 'c2', 'c3', ...wanted].join()
      );
    });
  });

  test('Portolan and Serf acknowledge the probes of each other', () => untilProbed(own[0]!, serfs[0]!));

  test('no member is suspected while the pool is idle', { timeout: idleMs + 60_000 }, async () => {
    await sleep(idleMs);
    for (const { name, log } of all()) expect(suspicion.exec(log)?.[0], name).toBeUndefined();
    await untilAllSee(all(), namesOf(all()), 'alive');
    console.log(`gossip between namespaces: ${idleMs / 1_000} s without a suspicion in nine logs`);
  });

  test('killed members are marked as failed, and can rejoin after a restart', async () => {
    const victims = [own[1]!, serfs[1]!, consuls[1]!];
    const rest = without(...victims);
    await Promise.all(victims.map((victim) => victim.kill()));
    await untilAllSee(rest, namesOf(victims), 'failed');
    // Start a new member with a different name at the address of the dead member `p2`. The new member must not
    // acknowledge probes that are meant for `p2`, so `p2` must stay failed.
    const successor = await machines.own('heir', hostOf('p2'));
    await successor.send({ op: 'join', addresses: [hostOf('s1').address] });
    await untilAllSee(rest, ['heir'], 'alive');
    await untilAllSee(rest, ['p2'], 'failed');
    await successor.send({ op: 'leave' });
    await untilAllSee(rest, ['heir'], 'left');
    await successor.kill();
    own[1] = await machines.own('p2', hostOf('p2'));
    serfs[1] = await machines.serf('s2', hostOf('s2'), ['-tag=role=web']);
    consuls[1] = await machines.consul('c2', hostOf('c2'));
    await own[1].send({ op: 'join', addresses: [hostOf('s1').address] });
    await serfs[1].command('join', hostOf('p1').address);
    await consuls[1].request('PUT', `agent/join/${hostOf('p1').address}:7946`);
    await untilAllSee(all(), namesOf(all()), 'alive');
  });

  test('a quickly restarted member stays alive, and the pool receives its new tags', async () => {
    await Promise.all([own[2]!.kill(), serfs[2]!.kill()]);
    own[2] = await machines.own('p3', hostOf('p3'), { tags: { role: 'second', from: 'portolan' } });
    serfs[2] = await machines.serf('s3', hostOf('s3'), ['-tag=role=second']);
    await own[2].send({ op: 'join', addresses: [hostOf('s1').address] });
    await serfs[2].command('join', hostOf('p1').address);
    await waitUntil('the new tags everywhere', async () => {
      await sleep(pollMs);
      const lists = await Promise.all(all().map((observer) => observer.members()));
      return lists.every((list) =>
        ['p3', 's3'].every((name) => {
          const member = list.find((one) => one.name === name);
          return member?.status === 'alive' && member.tags['role'] === 'second';
        }),
      );
    });
  });

  test('a member stays alive during a short pause', async () => {
    const frozen = [own[2]!, serfs[2]!, consuls[2]!];
    const rest = without(...frozen);
    for (const victim of frozen) victim.signal('SIGSTOP');
    await sleep(2_000);
    for (const victim of frozen) victim.signal('SIGCONT');
    await sleep(10_000);
    await untilAllSee(all(), namesOf(all()), 'alive');
    for (const { log } of rest) expect(log).not.toMatch(/EventMemberFailed: [psc]3/);
  });

  test('a member is marked failed during a long pause, and recovers afterwards', async () => {
    const frozen = [own[2]!, serfs[2]!, consuls[2]!];
    const rest = without(...frozen);
    for (const victim of frozen) victim.signal('SIGSTOP');
    await untilAllSee(rest, namesOf(frozen), 'failed');
    for (const victim of frozen) victim.signal('SIGCONT');
    await untilAllSee(all(), namesOf(all()), 'alive', healLimitMs);
  });

  test('the pool resolves name conflicts', async () => {
    // Start a Serf member with a Portolan member's name, and a Portolan member with a Serf member's name. Both
    // duplicates must exit.
    const realTwin = await machines.serf('p1', hostOf('twin1'));
    await realTwin.command('join', hostOf('s1').address, hostOf('p2').address).catch(() => {});
    const ownTwin = await machines.own('s1', hostOf('twin2'));
    await ownTwin.send({ op: 'join', addresses: [hostOf('s2').address, hostOf('p2').address] }).catch(() => {});
    // A third member also takes an existing name, but uses Consul's gossip settings. With these settings, it must log
    // the name conflict and keep running.
    const quietTwin = await machines.own('c2', hostOf('twin3'), { settings: 'consul' });
    await quietTwin.send({ op: 'join', addresses: [hostOf('c1').address + ':8301', hostOf('p1').address] });
    await waitUntil(
      'both members with duplicate names to exit',
      () => realTwin.hasExited && ownTwin.exitCode === 3,
      60_000,
    );
    await sleep(spreadMs);
    expect(quietTwin.exitCode).toBeNull();
    expect(quietTwin.log).toMatch(/conflict/i);
    for (const { log } of [serfs[1]!, own[1]!]) expect(log).toMatch(/conflict/i);
    await quietTwin.kill();
    await untilAllSee(all(), namesOf(all()), 'alive');
  });

  test('the pool recovers from a partition', async () => {
    const side = ['p1', 's1', 'c1', 'p2'];
    const left = all().filter(({ name }) => side.includes(name));
    const right = without(...left);
    const hosts = (observers: readonly Observer[]): Host[] => observers.map(({ name }) => hostOf(name));
    machines.network.partition(hosts(left), hosts(right));
    await Promise.all([untilAllSee(left, namesOf(right), 'failed'), untilAllSee(right, namesOf(left), 'failed')]);
    await own[0]!.send({ op: 'event', name: 'dark', payload: 'left' });
    await serfs[2]!.command('event', 'dark', 'right');
    machines.network.heal();
    await untilAllSee(all(), namesOf(all()), 'alive', healLimitMs);
    await waitUntil(
      'each side to receive the events that it missed',
      async () => {
        const received = await own[0]!.send<string[]>({ op: 'events' });
        return received.includes('dark right') && serfs[2]!.events.includes('dark left');
      },
      90_000,
    );
  });

  test('all members list a member that leaves as left', async () => {
    const leavers = [own[2]!, serfs[2]!, consuls[2]!];
    const rest = without(...leavers);
    const readBefore = rest.map(({ log }) => log.length);
    await own[2]!.send({ op: 'leave' });
    await serfs[2]!.command('leave');
    await consuls[2]!.request('PUT', 'agent/leave').catch(() => {});
    await untilAllSee(rest, namesOf(leavers), 'left');
    // The Portolan member that left must never be reported as failed. The test does not require this of Serf and Consul
    // members, because their leave announcement can arrive after the message that marks them as dead.
    for (const [i, { name, log }] of rest.entries()) {
      expect(log.slice(readBefore[i]), name).not.toMatch(/EventMemberFailed: p3/);
    }
    await Promise.all([own[1]!.kill(), serfs[1]!.kill()]);
    await untilAllSee([own[0]!, serfs[0]!, ...consuls.slice(0, 2)], ['p2', 's2'], 'failed', 60_000);
    await own[0]!.send({ op: 'forceLeave', name: 's2' });
    await serfs[0]!.command('force-leave', 'p2');
    await untilAllSee([own[0]!, serfs[0]!, ...consuls.slice(0, 2)], ['p2', 's2'], 'left');
  });
});

describe.skipIf(skipReason !== undefined)('an encrypted pool', { timeout: 180_000 }, () => {
  test('each kind of member can rotate the keys without interrupting gossip', async () => {
    const machines = new Machines();
    try {
      const keys = [1, 2, 3, 4].map((i) => Buffer.alloc(32, i).toString('base64'));
      const [first, second, third, fourth] = keys as [string, string, string, string];
      const own = await machines.own('p1', machines.host('p1'), { key: first });
      const serf = await machines.serf('s1', machines.host('s1'), [`-encrypt=${first}`]);
      const consul = await machines.consul('c1', machines.host('c1'), [
        '-server',
        '-bootstrap-expect=1',
        `-encrypt=${first}`,
      ]);
      const all = [own, serf, consul];
      await own.send({ op: 'join', addresses: [machines.host('s1').address] });
      await consul.request('PUT', `agent/join/${machines.host('p1').address}:7946`);
      await untilAllSee(all, namesOf(all), 'alive');
      /** Retries a key operation, as an operator would, because its query can be lost like any other. */
      const until = async (what: string, step: () => Promise<unknown>): Promise<void> => {
        let problem: unknown;
        await waitUntil(
          () => `${what}: ${String(problem)}`,
          () =>
            step().then(
              () => true,
              (error: unknown) => {
                problem = error;
                return false;
              },
            ),
        );
      };
      const viaPortolan = (action: 'install' | 'use' | 'remove', key: string): Promise<void> =>
        until(`${action} by portolan`, async () => {
          const result = await own.send<{ readonly error: string | null }>({ op: 'key', action, key });
          if (result.error !== null) throw new Error(result.error);
        });
      await viaPortolan('install', second);
      await viaPortolan('use', second);
      await viaPortolan('remove', first);
      await until('install by serf', () => serf.command('keys', `-install=${third}`));
      await until('use by serf', () => serf.command('keys', `-use=${third}`));
      await until('remove by serf', () => serf.command('keys', `-remove=${second}`));
      // Consul rotates the keys of its LAN and WAN pools together. The earlier rotations changed only the LAN pool, so
      // this step uses a key that neither pool has yet.
      const body = JSON.stringify({ Key: fourth });
      await until('install by consul', () => consul.request('POST', 'operator/keyring', body));
      await until('use by consul', () => consul.request('PUT', 'operator/keyring', body));
      await viaPortolan('remove', third);
      const listed = await own.send<{ readonly keys: unknown }>({ op: 'keys' });
      expect(listed.keys).toEqual({ [fourth]: 3 });
      const late = await machines.own('p2', machines.host('p2'), { key: fourth });
      const stranger = await machines.own('p3', machines.host('p3'), { key: first });
      expect(await late.send({ op: 'join', addresses: [machines.host('s1').address] })).toMatchObject({ joined: 1 });
      expect(await stranger.send({ op: 'join', addresses: [machines.host('s1').address] })).toMatchObject({
        joined: 0,
      });
      await untilAllSee([...all, late], [...namesOf(all), 'p2'], 'alive');
      await untilProbed(late, serf);
      // Within 10 s, each member probes the three others with the new key.
      await sleep(10_000);
      for (const { name, log } of [...all, late]) expect(suspicion.exec(log)?.[0], name).toBeUndefined();
    } finally {
      await machines.close();
    }
  });
});

function sorted(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(
    Object.entries(value)
      .toSorted(([a], [b]) => (a < b ? -1 : 1))
      .map(([key, item]) => [key, sorted(item)]),
  );
}
