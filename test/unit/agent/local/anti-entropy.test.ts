import { getEventListeners, getMaxListeners } from 'node:events';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { AntiEntropy, scaleFactor } from '../../../../src/agent/local/anti-entropy.ts';
import { sameValue } from '../../../../src/agent/local/catalog-comparison.ts';
import { checkRegistration, serviceChecks, serviceRecord } from '../../../../src/agent/local/definition-conversion.ts';
import { LocalState } from '../../../../src/agent/local/local-state.ts';
import { NodeMeta } from '../../../../src/agent/node-meta.ts';
import { sleep } from '../../../../src/base/interfaces/index.ts';
import {
  CallError,
  type CallName,
  type CallReply,
  type CallRequest,
  type HealthCheck,
  leaderOutOfMemory,
  type Member,
  memberStatus,
  type NamedCaller,
  type NodeService,
} from '../../../../src/base/model/index.ts';
import { recordingLogger } from '../../../helpers/logger.ts';
import { RecordingProblems } from '../../../helpers/problems.ts';
import { SeededRandom } from '../../../helpers/sim/seeded-random.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';

/** A minimal catalog for one node, in which every call can be made to fail. */
class FakeServers implements NamedCaller {
  services = new Map<string, NodeService>();
  checks = new Map<string, HealthCheck>();
  registered = false;
  node: Omit<typeof identity, 'Meta'> & { readonly Meta: Readonly<Record<string, string>> } = identity;
  down = false;
  /** The checks that arrived without their service, which real servers would reject. */
  readonly orphans: string[] = [];
  readonly calls: string[] = [];
  readonly requests: unknown[] = [];
  /** Returns the error for a call, or undefined to serve it. */
  reject: (method: CallName, request: Readonly<Record<string, unknown>>) => string | undefined = () => undefined;
  /** Runs after a call has taken effect and before it returns. */
  beforeResponse: (method: CallName) => Promise<void> = async () => undefined;

  async call<M extends CallName>(method: M, request: CallRequest<M>): Promise<CallReply<M>> {
    this.calls.push(method);
    this.requests.push(request);
    if (this.down) throw new CallError('No cluster leader');
    const rejection = this.reject(method, request as Readonly<Record<string, unknown>>);
    if (rejection !== undefined) throw new CallError(rejection);
    const response = this.#respond(method, request) as CallReply<M>;
    await this.beforeResponse(method);
    return response;
  }

  #respond(method: CallName, request: unknown): unknown {
    const meta = { Index: 1, LastContact: 0, KnownLeader: true };
    switch (method) {
      case 'Catalog.Register': {
        const { Service, Checks, NodeMeta: Meta } = request as CallRequest<'Catalog.Register'>;
        this.registered = true;
        this.node = { ...this.node, Meta: Meta ?? {} };
        if (Service) this.services.set(Service.ID, Service as NodeService);
        for (const check of Checks ?? []) {
          if (check.ServiceID !== '' && !this.services.has(check.ServiceID)) this.orphans.push(check.CheckID);
          this.checks.set(check.CheckID, check as HealthCheck);
        }
        return null;
      }
      case 'Catalog.Deregister': {
        const { ServiceID, CheckID } = request as CallRequest<'Catalog.Deregister'>;
        if (ServiceID) {
          this.services.delete(ServiceID);
          for (const [id, check] of this.checks) if (check.ServiceID === ServiceID) this.checks.delete(id);
        } else if (CheckID) this.checks.delete(CheckID);
        return null;
      }
      case 'Catalog.NodeServiceList':
        return {
          ...meta,
          NodeServices: this.registered
            ? { Node: { ...this.node, CreateIndex: 1, ModifyIndex: 1 }, Services: [...this.services.values()] }
            : { Node: null, Services: null },
        };
      case 'Health.NodeChecks':
        return { ...meta, HealthChecks: [...this.checks.values()] };
      default:
        throw new Error(`unexpected ${method}`);
    }
  }
}

const identity = {
  ID: 'id',
  Node: 'n1',
  Address: '10.0.0.1',
  Datacenter: 'dc1',
  TaggedAddresses: { lan: '10.0.0.1' },
  Meta: {},
};

function setUp(checkUpdateIntervalMs = 0, overrides: Partial<ConstructorParameters<typeof AntiEntropy>[0]> = {}) {
  // A sync round with many items needs more microtasks than the virtual clock drains by default.
  const clock = new VirtualClock({ drain: () => new Promise((resolve) => setImmediate(resolve)) });
  const random = new SeededRandom(1);
  const servers = new FakeServers();
  const { logger, lines } = recordingLogger();
  const problems = new RecordingProblems();
  const holder: { antiEntropy?: AntiEntropy } = {};
  const state = new LocalState({
    clock,
    random,
    options: { checkUpdateIntervalMs, discardCheckOutput: false },
    onDirty: () => holder.antiEntropy?.trigger(),
  });
  const antiEntropy = new AntiEntropy({
    state,
    caller: servers,
    node: () => identity,
    clock,
    random,
    logger,
    problems,
    memberCount: () => 1,
    ...overrides,
  });
  holder.antiEntropy = antiEntropy;
  const addService = (id: string, port = 80, token = ''): void => {
    const service = serviceRecord({ id, name: 'web', port });
    state.setService({ service, token, origin: 'api' });
    for (const { check, definition } of serviceChecks('n1', service, [{ ttlMs: 1000 }])) {
      state.setCheck({ check, definition, token, origin: 'api' });
    }
  };
  return { clock, servers, state, antiEntropy, addService, lines, problems };
}

describe('the first sync', () => {
  test('the first sync reads the catalog before any write, and starts as soon as a server is found', async () => {
    const { clock, servers, antiEntropy, addService } = setUp();
    servers.down = true;
    antiEntropy.start();
    await clock.advance(1);
    addService('web');
    await clock.advance(1);
    expect(servers.calls).not.toContain('Catalog.Register');
    servers.down = false;
    antiEntropy.serversChanged();
    await clock.advance(1);
    expect([...servers.services.keys()]).toEqual(['web']);
  });

  test('the first sync is repeated soon if only the leader may create the node, but not forever', async () => {
    const { clock, servers, antiEntropy, addService } = setUp();
    const reads = () => servers.calls.filter((method) => method === 'Health.NodeChecks').length;
    servers.reject = (method) => (method === 'Catalog.Register' ? 'Permission denied' : undefined);
    addService('web');
    antiEntropy.start();
    await clock.advance(500);
    expect(reads()).toBe(2);
    await clock.advance(59_000);
    expect(reads()).toBe(7);
  });
});

describe('anti-entropy', () => {
  test('a check is not removed from the catalog before its service has been updated there', async () => {
    const { clock, servers, state, antiEntropy, addService } = setUp();
    addService('web', 80);
    antiEntropy.start();
    await clock.advance(1);
    const portsWithoutCheck = new Set<number>();
    servers.beforeResponse = async () => {
      if (!servers.checks.has('service:web')) portsWithoutCheck.add(servers.services.get('web')!.Port);
      await sleep(clock, 5_000);
    };
    // The round that sends this service has already chosen its services when `web` changes.
    addService('other');
    await clock.advance(1);
    addService('web', 81);
    state.removeCheck('service:web');
    await clock.advance(20_000);
    expect([...portsWithoutCheck]).toEqual([81]);
  });

  test('anti-entropy sends the node and its services again if the catalog has the name in another case', async () => {
    const { clock, servers, antiEntropy, addService } = setUp();
    addService('web');
    antiEntropy.start();
    await clock.advance(1);
    servers.node = { ...servers.node, Node: 'N1' };
    servers.requests.length = 0;
    await antiEntropy.sendAndCompare();
    expect(servers.requests.slice(-2)).toMatchObject([{ SkipNodeUpdate: false }, { Service: { ID: 'web' } }]);
  });

  test('anti-entropy reports a name that another node has, until the servers accept the node', async () => {
    const { clock, servers, antiEntropy, problems } = setUp();
    const reserved = 'Error while renaming Node ID: "id": Node name n1 is reserved by node x with name N1 (10.0.0.2)';
    servers.reject = (method) => (method === 'Catalog.Register' ? reserved : undefined);
    antiEntropy.start();
    await clock.advance(1);
    const cause = expect.stringContaining('N1 belongs to the live agent at 10.0.0.2');
    expect(problems.current).toMatchObject([{ code: 'duplicate_node_name', cause }]);
    servers.reject = () => undefined;
    await clock.advance(30_000);
    expect(problems.current).toEqual([]);
  });

  test('anti-entropy sends a service and its checks in one call', async () => {
    const { clock, servers, antiEntropy, addService } = setUp();
    antiEntropy.start();
    await clock.advance(1);
    servers.calls.length = 0;
    antiEntropy.pause();
    addService('web-1');
    antiEntropy.resume();
    await antiEntropy.syncChanges();
    expect([...servers.services.keys()]).toEqual(['web-1']);
    expect([...servers.checks.keys()]).toEqual(['service:web-1']);
    expect(servers.calls).toEqual(['Catalog.Register']);
  });

  test('a pause that begins while the catalog is read prevents all writes until it ends', async () => {
    const { clock, servers, antiEntropy, addService } = setUp();
    addService('web-1');
    servers.beforeResponse = () => sleep(clock, 10);
    antiEntropy.start();
    await clock.advance(5);
    antiEntropy.pause();
    await clock.advance(1000);
    expect(servers.calls).toEqual(['Catalog.NodeServiceList', 'Health.NodeChecks']);
    antiEntropy.resume();
    await clock.advance(1000);
    expect([...servers.services.keys()]).toEqual(['web-1']);
  });

  test('a registration for which the leader lacks memory is retried within seconds, and blocks no other change', async () => {
    const { clock, servers, state, antiEntropy, addService, problems } = setUp();
    addService('web-1');
    antiEntropy.start();
    await clock.advance(1);
    servers.reject = (_, { Service }) => (Service ? `${leaderOutOfMemory}: it uses 250 MB` : undefined);
    addService('web-2');
    state.updateCheck('service:web-1', 'passing', 'ok');
    await clock.advance(1);
    expect(servers.checks.get('service:web-1')?.Status).toBe('passing');
    await clock.advance(30_000);
    expect(problems.current.map(({ remedy }) => remedy)).toContainEqual(expect.stringContaining('retries'));
    servers.reject = () => undefined;
    await clock.advance(10_001);
    expect([[...servers.services.keys()], problems.current]).toEqual([['web-1', 'web-2'], []]);
  });

  test('a full sync removes unknown entries but keeps serfHealth and the consul service', async () => {
    const { clock, servers, antiEntropy, addService } = setUp();
    servers.registered = true;
    servers.services.set('ghost', serviceRecord({ id: 'ghost', name: 'ghost' }));
    servers.services.set('consul', serviceRecord({ id: 'consul', name: 'consul' }));
    servers.checks.set('serfHealth', checkRegistration('n1', undefined, { id: 'serfHealth', name: 'Serf' }).check);
    servers.checks.set('old', checkRegistration('n1', undefined, { id: 'old', name: 'old' }).check);
    addService('web-1');
    antiEntropy.start();
    await clock.advance(1);
    expect([...servers.services.keys()].sort()).toEqual(['consul', 'web-1']);
    expect([...servers.checks.keys()].sort()).toEqual(['serfHealth', 'service:web-1']);
  });

  test('a full sync registers services and checks again after the catalog has lost them', async () => {
    const { clock, servers, antiEntropy, addService } = setUp();
    addService('web-1');
    antiEntropy.start();
    await clock.advance(1);
    servers.services.clear();
    servers.checks.clear();
    await clock.advance(130_000);
    expect([...servers.services.keys()]).toEqual(['web-1']);
    expect([...servers.checks.keys()]).toEqual(['service:web-1']);
  });

  test('entries that are in sync are not sent again', async () => {
    const { clock, servers, antiEntropy, addService } = setUp();
    addService('web-1');
    antiEntropy.start();
    await clock.advance(1);
    servers.calls.length = 0;
    await clock.advance(600_000);
    expect(servers.calls).toContain('Catalog.NodeServiceList');
    expect(servers.calls).not.toContain('Catalog.Register');
  });

  test('registrations and removals during an outage are sent afterwards', async () => {
    const { clock, servers, state, antiEntropy, addService } = setUp();
    addService('web-1');
    antiEntropy.start();
    await clock.advance(1);
    servers.down = true;
    addService('web-2');
    state.removeService('web-1');
    await clock.advance(60_000);
    expect([...servers.services.keys()]).toEqual(['web-1']);
    servers.down = false;
    await clock.advance(60_000);
    expect([...servers.services.keys()]).toEqual(['web-2']);
  });

  test('a status change is sent at once, and an output-only change after 0.5 to 1.5 times check_update_interval', async () => {
    const { clock, servers, state, antiEntropy, addService } = setUp(300_000);
    addService('web-1');
    antiEntropy.start();
    await clock.advance(1);
    state.updateCheck('service:web-1', 'passing', 'first');
    await clock.advance(1);
    expect(servers.checks.get('service:web-1')).toMatchObject({ Status: 'passing', Output: 'first' });
    state.updateCheck('service:web-1', 'passing', 'second');
    expect(state.checkRecords.get('service:web-1')!.Output).toBe('second');
    await clock.advance(149_000);
    expect(servers.checks.get('service:web-1')!.Output).toBe('first');
    await clock.advance(302_000);
    expect(servers.checks.get('service:web-1')!.Output).toBe('second');
  });

  describe('the output of a failing check', () => {
    async function failingCheck() {
      const { clock, servers, state, antiEntropy, addService } = setUp(300_000);
      addService('web-1');
      antiEntropy.start();
      const report = async (output: string, waitMs: number) => {
        state.updateCheck('service:web-1', 'critical', output);
        await clock.advance(waitMs);
        return servers.checks.get('service:web-1')!.Output;
      };
      await report('no result yet', 1);
      servers.calls.length = 0;
      const writes = () => servers.calls.filter((method) => method === 'Catalog.Register').length;
      return { clock, servers, state, report, writes };
    }

    test('reaches the catalog within seconds, also after a long failure with changing timestamps', async () => {
      const { report } = await failingCheck();
      expect(await report('cannot reach the database', 2_001)).toBe('cannot reach the database');
      for (let run = 0; run < 100; run++) await report(`timeout after ${run} ms`, 10_000);
      expect(await report('wrong password', 2_001)).toBe('wrong password');
    });

    test('causes at most 7 writes at first and two per interval afterwards if it keeps changing', async () => {
      const { report, writes } = await failingCheck();
      const flap = async (seconds: number) => {
        for (let run = 0; run < seconds / 5; run++) await report(['refused', 'reset', 'timeout'][run % 3]!, 5_000);
      };
      await flap(120);
      expect(writes()).toBeLessThanOrEqual(7);
      await flap(3_000);
      expect(writes()).toBeLessThanOrEqual(7 + 2 * 10);
      expect(await report('last', 450_001)).toBe('last');
    });

    test('is not sent without a pause if it changes during every request', async () => {
      const { clock, servers, state, report, writes } = await failingCheck();
      let run = 0;
      servers.beforeResponse = async () => {
        if (run < 100) state.updateCheck('service:web-1', 'critical', `run ${run++}`);
      };
      await report('refused', 60_000);
      expect(writes()).toBeLessThanOrEqual(7);
      servers.beforeResponse = async () => undefined;
      await clock.advance(450_001);
      expect(servers.checks.get('service:web-1')!.Output).toBe(`run ${run - 1}`);
    });
  });

  test('a change made during a sync round is sent in the next round', async () => {
    const { servers, antiEntropy, addService, state } = setUp();
    antiEntropy.start();
    addService('web-1');
    const first = antiEntropy.syncChanges();
    addService('web-2');
    state.updateCheck('service:web-1', 'passing', '');
    await Promise.all([first, antiEntropy.syncChanges()]);
    expect([...servers.services.keys()].sort()).toEqual(['web-1', 'web-2']);
    expect(servers.checks.get('service:web-1')!.Status).toBe('passing');
  });

  test('a check is never sent before its service, even if the service is registered in the middle of a sync round', async () => {
    // The number of microtasks before the late registration varies, so that it hits every stage of a round.
    for (let microtasks = 0; microtasks < 20; microtasks++) {
      const { clock, servers, antiEntropy, addService, state } = setUp();
      antiEntropy.start();
      addService('web-1');
      addService('web-2');
      await clock.advance(1);
      state.updateCheck('service:web-1', 'passing', '');
      addService('web-3');
      const sent = antiEntropy.syncChanges();
      for (let microtask = 0; microtask < microtasks; microtask++) await Promise.resolve();
      addService('late');
      await Promise.all([sent, antiEntropy.syncChanges()]);
      expect([...servers.checks.keys()].sort()).toEqual([
        'service:late',
        'service:web-1',
        'service:web-2',
        'service:web-3',
      ]);
      expect(servers.orphans).toEqual([]);
    }
  });

  test('services are sent concurrently, with at most one call in flight per service', async () => {
    const { clock, servers, state, antiEntropy, addService } = setUp();
    const inFlight: string[] = [];
    let most = 0;
    servers.call = async (method, request) => {
      const { Service, Checks } = request as Partial<CallRequest<'Catalog.Register'>>;
      const id = Service?.ID ?? Checks?.[0]?.ServiceID;
      if (id !== undefined) {
        expect(inFlight).not.toContain(id);
        inFlight.push(id);
        most = Math.max(most, inFlight.length);
      }
      await sleep(clock, 10);
      if (id !== undefined) inFlight.splice(inFlight.indexOf(id), 1);
      return FakeServers.prototype.call.call(servers, method, request) as never;
    };
    for (let i = 0; i < 100; i++) addService(`web-${i}`);
    antiEntropy.start();
    await clock.advance(25);
    // These changes are made while a sync round is running, so they are sent in the next round.
    for (let i = 0; i < 100; i++) state.updateCheck(`service:web-${i}`, 'passing', '');
    await clock.advance(1_000);
    expect([...servers.checks.values()].filter(({ Status }) => Status === 'passing')).toHaveLength(100);
    expect(most).toBeGreaterThan(1);
    expect(most).toBeLessThan(32);
  });

  test('concurrent calls do not exceed the listener limit of the abort signal', async () => {
    const { clock, servers, antiEntropy, addService } = setUp();
    let most = 0;
    servers.call = async (method, request, signal?: AbortSignal) => {
      const waiting = sleep(clock, 1_000, signal);
      most = Math.max(most, getEventListeners(signal!, 'abort').length - getMaxListeners(signal!));
      await waiting;
      return FakeServers.prototype.call.call(servers, method, request) as never;
    };
    for (let i = 0; i < 100; i++) addService(`web-${i}`);
    antiEntropy.start();
    await clock.advance(2_500);
    expect(most).toBeLessThanOrEqual(0);
  });

  test('a rate-limited agent sends one item at a time', async () => {
    const { clock, servers, antiEntropy, addService } = setUp(0, { isLimited: () => true });
    for (let i = 0; i < 10; i++) addService(`web-${i}`);
    servers.beforeResponse = () => sleep(clock, 10);
    antiEntropy.start();
    await clock.advance(30 + 45);
    expect(servers.services.size).toBe(6);
  });

  test('after a failed call, the sync round starts no further calls, and the next round waits for the calls in flight', async () => {
    const { clock, servers, state, antiEntropy } = setUp();
    antiEntropy.start();
    await clock.advance(1);
    let isFirst = true;
    const order: string[] = [];
    servers.call = async (method, request) => {
      const { Service } = request as Partial<CallRequest<'Catalog.Register'>>;
      if (Service !== undefined && isFirst) {
        isFirst = false;
        throw new CallError('No cluster leader');
      }
      order.push(`${Service?.ID} ${Service?.Port} goes`);
      await sleep(clock, 60_000);
      order.push(`${Service?.ID} ${Service?.Port} is there`);
      return FakeServers.prototype.call.call(servers, method, request) as never;
    };
    antiEntropy.pause();
    const register = (id: string, port: number): void =>
      state.setService({ service: serviceRecord({ id, name: 'web', port }), token: '', origin: 'api' });
    for (let i = 0; i < 100; i++) register(`web-${i}`, 80);
    antiEntropy.resume();
    await clock.advance(10);
    const begun = order.length;
    expect(begun).toBeLessThan(32);
    register('web-1', 81);
    await clock.advance(59_000);
    expect(order).toHaveLength(begun);
    await clock.advance(600_000);
    expect(servers.services.size).toBe(100);
    expect(servers.services.get('web-1')?.Port).toBe(81);
  });

  test('nothing is sent before the first full sync has read the catalog', async () => {
    const { clock, servers, antiEntropy, addService } = setUp();
    addService('web-1');
    await antiEntropy.syncChanges();
    expect(servers.calls).toEqual([]);
    antiEntropy.start();
    await clock.advance(1);
    expect(servers.calls.slice(0, 2)).toEqual(['Catalog.NodeServiceList', 'Health.NodeChecks']);
  });

  test('the node is sent first with the agent token, and services use their own or the default token', async () => {
    const acl = { user: () => 'user', files: () => 'files', agent: () => 'agent', accessorOf: async () => '' };
    const { clock, servers, state, antiEntropy, addService } = setUp(0, { acl });
    addService('own', 80, 'own');
    addService('plain');
    antiEntropy.start();
    await clock.advance(1);
    state.removeService('own');
    await clock.advance(1);
    const shown = (servers.requests as Readonly<Record<string, unknown>>[]).map(
      ({ Token, Service, ServiceID, SkipNodeUpdate }) => [
        Token,
        (Service as NodeService | undefined)?.ID ?? ServiceID,
        SkipNodeUpdate,
      ],
    );
    expect(shown).toEqual([
      ['agent', undefined, undefined],
      ['agent', undefined, undefined],
      ['agent', undefined, false],
      ['own', 'own', true],
      ['user', 'plain', true],
      ['own', 'own', undefined],
    ]);
  });

  test('a service from a config file is synced with the config_file_service_registration token', async () => {
    const acl = { user: () => 'user', files: () => 'files', agent: () => 'agent', accessorOf: async () => '' };
    const { clock, servers, state, antiEntropy } = setUp(0, { acl });
    const service = serviceRecord({ id: 'web', name: 'web', port: 80 });
    state.setService({ service, token: '', origin: 'file' });
    for (const { check, definition } of serviceChecks('n1', service, [{ ttlMs: 1000 }])) {
      state.setCheck({ check, definition, token: '', origin: 'file' });
    }
    antiEntropy.start();
    await clock.advance(1);
    state.removeService('web');
    await clock.advance(1);
    const shown = servers.requests as readonly { readonly Token: string; readonly Checks?: readonly unknown[] }[];
    expect(shown.slice(3).map(({ Token, Checks }) => [Token, Checks?.length])).toEqual([
      ['files', 1],
      ['files', undefined],
    ]);
  });

  test('a change that is made and reverted during a catalog read still syncs correctly', async () => {
    const { clock, servers, antiEntropy, addService } = setUp();
    addService('web-1', 80);
    antiEntropy.start();
    await clock.advance(1);
    let release = (): void => undefined;
    servers.beforeResponse = (method) =>
      method === 'Catalog.NodeServiceList' ? new Promise((resolve) => (release = resolve)) : Promise.resolve();
    antiEntropy.serversChanged();
    await clock.advance(3_000);
    servers.calls.length = 0;
    // The catalog response that is being held back contains port 80, so it is stale after the next change.
    addService('web-1', 81);
    await clock.advance(1_000);
    expect(servers.calls).toEqual([]);
    addService('web-1', 80);
    release();
    await clock.advance(1_000);
    expect(servers.services.get('web-1')).toMatchObject({ Port: 80 });
    addService('web-1', 82);
    await clock.advance(1);
    expect(servers.services.get('web-1')).toMatchObject({ Port: 82 });
  });

  test('a change made while the previous change is being sent is sent as soon as that call returns', async () => {
    const { clock, servers, state, antiEntropy, addService } = setUp();
    antiEntropy.start();
    await clock.advance(1);
    let release = (): void => undefined;
    servers.beforeResponse = () => new Promise((resolve) => (release = resolve));
    addService('web-1', 80);
    await clock.advance(1);
    addService('web-1', 81);
    state.updateCheck('service:web-1', 'passing', '');
    servers.beforeResponse = () => Promise.resolve();
    release();
    await clock.advance(1);
    expect(servers.services.get('web-1')).toMatchObject({ Port: 81 });
    expect(servers.checks.get('service:web-1')).toMatchObject({ Status: 'passing' });
  });

  test('a rejected item does not block others, is logged once and is retried by each full sync', async () => {
    const { clock, servers, antiEntropy, addService, lines } = setUp();
    servers.reject = (_, { Service }) =>
      (Service as NodeService | undefined)?.ID === 'bad' ? 'rpc error making call: Invalid service address' : undefined;
    addService('bad');
    addService('good');
    antiEntropy.start();
    await clock.advance(1);
    expect([...servers.services.keys()]).toEqual(['good']);
    const tries = (): number =>
      (servers.requests as { readonly Service?: NodeService }[]).filter(({ Service }) => Service?.ID === 'bad').length;
    expect(tries()).toBe(1);
    addService('other');
    await clock.advance(1);
    expect(tries()).toBe(1);
    await clock.advance(600_000);
    expect(tries()).toBeGreaterThan(4);
    // A follower now forwards the same error and adds a prefix. The error must not be logged a second time.
    servers.reject = (_, { Service }) =>
      (Service as NodeService | undefined)?.ID === 'bad'
        ? 'rpc error making call: rpc error making call: Invalid service address'
        : undefined;
    await clock.advance(130_000);
    expect(lines.filter((line) => line.startsWith('WARN'))).toEqual([
      'WARN Service registration failed. service=bad error=CallError: rpc error making call: Invalid service address',
    ]);
    servers.reject = () => undefined;
    await clock.advance(130_000);
    expect([...servers.services.keys()].toSorted()).toEqual(['bad', 'good', 'other']);
    expect(lines).toContain('INFO Synced service service=bad');
  });

  test('an ACL denial is logged once with the accessor ID, and is logged again if it recurs after a successful sync', async () => {
    const acl = { user: () => '', files: () => '', agent: () => '', accessorOf: async () => 'the accessor' };
    const { clock, servers, antiEntropy, addService, lines } = setUp(0, { acl });
    servers.reject = (method) =>
      method === 'Catalog.Register' ? 'rpc error making call: Permission denied' : undefined;
    addService('web-1');
    antiEntropy.start();
    await clock.advance(400_000);
    expect(lines.filter((line) => line.startsWith('WARN'))).toEqual([
      'WARN Node info update blocked by ACLs node=n1 accessorID=the accessor',
      'WARN Service registration blocked by ACLs service=web-1 accessorID=the accessor',
    ]);
    servers.reject = () => undefined;
    await clock.advance(130_000);
    expect([...servers.services.keys()]).toEqual(['web-1']);
    servers.reject = () => 'ACL not found';
    addService('web-1');
    await clock.advance(1);
    expect(lines.at(-1)).toBe('WARN Service registration blocked by ACLs service=web-1 accessorID=the accessor');
  });

  test('an update that ACLs deny is listed as a problem, which clears within 3 s after a permitted token is set', async () => {
    const { clock, servers, antiEntropy, addService, problems } = setUp();
    servers.reject = (method) => (method === 'Catalog.Register' ? 'Permission denied' : undefined);
    addService('web-1');
    antiEntropy.start();
    await clock.advance(200_000);
    expect(problems.current).toMatchObject([
      { subject: 'node', remedy: expect.stringContaining('node:write on "n1"') },
      { subject: 'service web-1', remedy: expect.stringContaining('service:write on "web"') },
    ]);
    servers.reject = () => undefined;
    antiEntropy.tokensChanged();
    await clock.advance(3_000);
    expect(problems.current).toEqual([]);
  });

  test('a service that ACLs deny is removed from the problem list when it is deregistered', async () => {
    const { clock, servers, state, antiEntropy, addService, problems } = setUp();
    antiEntropy.start();
    await clock.advance(1);
    servers.reject = (method) => (/^Catalog\.(?:Register|Deregister)$/.test(method) ? 'Permission denied' : undefined);
    addService('web-1');
    await clock.advance(1);
    expect(problems.current).toHaveLength(1);
    state.removeService('web-1');
    await clock.advance(130_000);
    expect(problems.current.filter(({ subject }) => subject?.endsWith('service web-1'))).toEqual([]);
  });

  test('a rejected check update is forgotten when its service is deregistered', async () => {
    const { clock, servers, state, antiEntropy, addService, lines, problems } = setUp();
    antiEntropy.start();
    servers.reject = (_, { Service, Checks }) => (Checks && !Service ? 'Permission denied' : undefined);
    addService('web-1');
    await clock.advance(1);
    state.updateCheck('service:web-1', 'passing', '');
    await clock.advance(1);
    expect(problems.current).toMatchObject([{ subject: 'check service:web-1' }]);
    const local = state.checks.get('service:web-1')!;
    state.removeService('web-1');
    await clock.advance(1);
    expect(problems.current).toEqual([]);
    // A rejection that was still remembered would be logged only at debug level.
    servers.reject = (_, { Checks }) => (Checks ? 'Permission denied' : undefined);
    state.setCheck({ ...local, check: { ...local.check, ServiceID: '' } });
    await clock.advance(1);
    expect(lines.filter((line) => line.startsWith('WARN Check registration blocked'))).toHaveLength(2);
  });

  test('a deleted agent token is listed as a problem even if the agent has no update to send', async () => {
    const { clock, servers, antiEntropy, problems } = setUp();
    servers.reject = () => 'ACL not found';
    antiEntropy.start();
    await clock.advance(1);
    expect(problems.current).toMatchObject([{ code: 'registration_blocked', subject: 'node' }]);
    servers.reject = () => undefined;
    await clock.advance(30_000);
    expect(problems.current).toEqual([]);
  });

  test('a deregistration uses the token of the registration, even after an outage or a rejection', async () => {
    const acl = {
      user: () => 'user',
      files: () => 'files',
      agent: () => 'agent',
      accessorOf: async () => 'the accessor',
    };
    const { clock, servers, state, antiEntropy, addService } = setUp(0, { acl });
    let allowedTokens: readonly string[] = ['own', 'user'];
    servers.reject = (method, { Token }) =>
      method === 'Catalog.Deregister' && !allowedTokens.includes(Token as string) ? 'Permission denied' : undefined;
    antiEntropy.start();
    const node = { check: checkRegistration('n1', undefined, { id: 'node', ttlMs: 1 }).check, definition: undefined };
    const addAll = async (): Promise<void> => {
      addService('own', 80, 'own');
      addService('default');
      state.setCheck({ ...node, token: 'own', origin: 'api' });
      await antiEntropy.syncChanges();
      expect([servers.services.size, servers.checks.size]).toEqual([2, 3]);
    };
    const removeAll = async (): Promise<void> => {
      state.removeService('own');
      state.removeService('default');
      state.removeCheck('node');
      await antiEntropy.syncChanges();
    };
    await addAll();
    await removeAll();
    expect([servers.services.size, servers.checks.size]).toEqual([0, 0]);
    // The removals happen while the servers are unavailable, so the tokens must be kept until the servers return.
    await addAll();
    servers.down = true;
    await removeAll();
    servers.down = false;
    await clock.advance(60_000);
    expect([servers.services.size, servers.checks.size]).toEqual([0, 0]);
    // The servers reject the first deregistration, so the token must be kept for the retry.
    await addAll();
    allowedTokens = [];
    await removeAll();
    expect(servers.services.size).toBe(2);
    allowedTokens = ['own', 'user'];
    await clock.advance(130_000);
    expect([servers.services.size, servers.checks.size]).toEqual([0, 0]);
    // The servers no longer accept the registration token, so the agent falls back to the agent token, which has write
    // access to the node.
    await addAll();
    allowedTokens = ['agent'];
    await removeAll();
    expect([servers.services.size, servers.checks.size]).toEqual([0, 0]);
    expect([state.removedServices.size, state.removedChecks.size]).toEqual([0, 0]);
  });

  test("the node's maintenance mode outlasts its token, and other checks do not", async () => {
    const acl = { user: () => 'user', files: () => 'files', agent: () => 'agent', accessorOf: async () => '' };
    const { clock, servers, state, antiEntropy, problems } = setUp(0, { acl });
    servers.reject = (_, { Token }) => (Token === 'expired' ? 'ACL not found' : undefined);
    for (const id of ['_node_maintenance', 'disk']) {
      const { check } = checkRegistration('n1', undefined, { id, ttlMs: 1 });
      state.setCheck({ check, definition: undefined, token: 'expired', origin: 'api' });
    }
    antiEntropy.start();
    await clock.advance(1);
    expect([...servers.checks.keys()]).toEqual(['_node_maintenance']);
    expect(problems.current).toMatchObject([{ code: 'registration_blocked', subject: 'check disk' }]);
  });

  test('nothing is registered while another node has the same name', async () => {
    const { clock, servers, antiEntropy, addService } = setUp();
    servers.reject = (method) =>
      method === 'Catalog.Register' ? 'failed inserting node: Error while renaming Node ID: …' : undefined;
    addService('web-1');
    antiEntropy.start();
    await clock.advance(60_000);
    const registrations = servers.requests.filter((request) => Object.hasOwn(request as object, 'NodeMeta'));
    expect(registrations.length).toBeGreaterThan(2);
    expect(registrations.every((request) => !Object.hasOwn(request as object, 'Service'))).toBe(true);
  });

  test.each([
    'failed inserting check: Missing service registration on node "n1"',
    "Unknown service 'web-1' for check 'service:web-1'",
    "rpc error making call: Unknown service ID 'web-1' for check ID 'service:web-1'",
  ])('a check update registers its lost service again, with all checks, after "%s"', async (text) => {
    const { clock, servers, state, antiEntropy, addService, problems } = setUp();
    addService('web-1');
    for (const token of ['', 'other']) {
      const definition = { id: `by-${token}`, ttlMs: 1000 };
      const registration = checkRegistration('n1', state.services.get('web-1')!.service, definition);
      state.setCheck({ ...registration, token, origin: 'api' });
    }
    antiEntropy.start();
    await clock.advance(1);
    servers.services.clear();
    servers.checks.clear();
    servers.reject = (method, { Service }) =>
      method === 'Catalog.Register' && Service === undefined && !servers.services.has('web-1') ? text : undefined;
    state.updateCheck('service:web-1', 'passing', 'fine');
    await clock.advance(1);
    expect([...servers.services.keys()]).toEqual(['web-1']);
    expect([...servers.checks.keys()].toSorted()).toEqual(['by-', 'by-other', 'service:web-1']);
    expect(servers.checks.get('service:web-1')).toMatchObject({ Status: 'passing' });
    expect(problems.current).toEqual([]);
  });

  test('a check result does not send a service again that ACLs have denied', async () => {
    const { clock, servers, state, antiEntropy, addService } = setUp();
    antiEntropy.start();
    await clock.advance(1);
    servers.reject = (_, { Service }) => (Service === undefined ? "Unknown service 'web-1'" : 'Permission denied');
    addService('web-1');
    await clock.advance(1);
    servers.calls.length = 0;
    state.updateCheck('service:web-1', 'passing', 'fine');
    await clock.advance(59_000);
    expect(servers.calls).toEqual(['Catalog.Register']);
  });

  test('an update that fails with an unknown error is reported, and repeated within two seconds', async () => {
    const { clock, servers, state, antiEntropy, addService, problems } = setUp();
    for (const id of ['changed', 'removed']) addService(id);
    antiEntropy.start();
    await clock.advance(1);
    servers.reject = () => 'an invented error';
    addService('added');
    state.updateCheck('service:changed', 'passing', 'fine');
    state.removeService('removed');
    await clock.advance(1);
    expect(problems.current.map(({ code }) => code)).toContain('registration_blocked');
    servers.reject = (_, { Service, Checks }) => {
      const [check] = (Checks ?? []) as readonly HealthCheck[];
      const isOrphan = Service === undefined && check !== undefined && !servers.services.has(check.ServiceID);
      return isOrphan ? 'Unknown service' : undefined;
    };
    await clock.advance(2_000);
    expect([...servers.services.keys()]).toEqual(['changed', 'added']);
    expect(servers.checks.get('service:changed')).toMatchObject({ Status: 'passing' });
    expect([servers.checks.has('service:added'), problems.current]).toEqual([true, []]);
  });

  test('an invalid definition has five early retries, even if the text of its error varies', async () => {
    const { clock, servers, antiEntropy, addService } = setUp();
    let attempts = 0;
    servers.reject = (_, { Service }) => (Service === undefined ? undefined : `invalid, attempt ${++attempts}`);
    addService('web-1');
    antiEntropy.start();
    await clock.advance(600_000);
    const fullSyncs = servers.calls.filter((method) => method === 'Health.NodeChecks').length;
    expect(fullSyncs).toBeLessThanOrEqual(11);
    expect(attempts).toBe(fullSyncs + 5);
  });

  test('failed syncs are retried with backoff, and a change in the known servers triggers an early full sync', async () => {
    const { clock, servers, antiEntropy, addService } = setUp();
    antiEntropy.start();
    await clock.advance(1);
    servers.down = true;
    const at = async (untilMs: number): Promise<readonly number[]> => {
      const times: number[] = [];
      const startMs = clock.monotonicMs();
      while (clock.monotonicMs() - startMs < untilMs) {
        servers.calls.length = 0;
        await clock.advance(100);
        if (servers.calls.includes('Health.NodeChecks')) times.push(clock.monotonicMs() - startMs);
      }
      return times;
    };
    addService('web-1');
    const times = await at(120_000);
    const pauses = times.map((time, index) => time - (times[index - 1] ?? 0));
    expect(pauses[0]).toBeGreaterThanOrEqual(3_000);
    expect(pauses[0]).toBeLessThanOrEqual(6_100);
    for (const pause of pauses.slice(3)) {
      expect(pause).toBeGreaterThanOrEqual(15_000);
      expect(pause).toBeLessThanOrEqual(30_200);
    }
    servers.down = false;
    antiEntropy.serversChanged();
    expect((await at(3_100)).length).toBe(1);
    expect([...servers.services.keys()]).toEqual(['web-1']);
  });

  describe('the wait of a registration for its sync', () => {
    /** Registers a service while the servers need `responseMs` per call. Returns how long the request waits, in ms. */
    async function waitMs({ clock, servers, antiEntropy, addService }: ReturnType<typeof setUp>, responseMs: number) {
      servers.down = false;
      servers.beforeResponse = () => sleep(clock, responseMs);
      const startedMs = clock.monotonicMs();
      addService('web');
      const waited = antiEntropy.waitForSync().then(() => clock.monotonicMs() - startedMs);
      await clock.advance(2_000);
      return await waited;
    }

    async function started() {
      const setup = setUp();
      setup.antiEntropy.start();
      await setup.clock.advance(1);
      return setup;
    }

    async function afterOutage() {
      const setup = await started();
      setup.servers.down = true;
      await setup.antiEntropy.sendAndCompare();
      return setup;
    }

    test('ends when the servers respond, or after 2 s', async () => {
      expect(await waitMs(await started(), 1_000)).toBe(1_000);
      expect(await waitMs(await started(), 60_000)).toBe(2_000);
    });

    test('ends after 100 ms during an outage', async () => {
      expect(await waitMs(await afterOutage(), 60_000)).toBe(100);
    });

    test('covers the sync if the servers have recovered without notice and respond quickly', async () => {
      expect(await waitMs(await afterOutage(), 10)).toBe(10);
    });

    test('has its full length as soon as a server is found, before the failed sync is retried', async () => {
      const setup = await afterOutage();
      setup.antiEntropy.serversChanged();
      expect(await waitMs(setup, 60_000)).toBe(2_000);
    });

    test('has its full length after a sync that the servers rejected', async () => {
      const setup = await started();
      setup.servers.reject = (method) => (method === 'Health.NodeChecks' ? 'ACL not found' : undefined);
      await setup.antiEntropy.sendAndCompare();
      expect(setup.lines.join()).toContain('failed to sync remote state');
      expect(await waitMs(setup, 1_000)).toBe(1_000);
    });
  });

  test('nothing is sent or logged after stop', async () => {
    const { clock, servers, antiEntropy, addService, lines } = setUp();
    addService('web-1');
    antiEntropy.start();
    servers.down = true;
    antiEntropy.stop();
    await clock.advance(200_000);
    addService('web-2');
    await clock.advance(200_000);
    expect([servers.calls.filter((call) => call === 'Catalog.Register'), lines]).toEqual([[], []]);
  });

  test(
    'the catalog converges to the local state despite changes on both sides, rejected calls and lost responses',
    { tags: 'ci' },
    async () => {
      const id = fc.constantFrom('a', 'b', 'c');
      const step = fc.oneof(
        fc.record({ act: fc.constant('set' as const), id, port: fc.integer({ min: 1, max: 3 }) }),
        fc.record({ act: fc.constant('remove' as const), id }),
        fc.record({ act: fc.constant('status' as const), id, status: fc.constantFrom('passing', 'critical') }),
        fc.record({ act: fc.constant('forge' as const), id, port: fc.integer({ min: 4, max: 6 }) }),
        fc.record({ act: fc.constant('lose' as const), id }),
        fc.record({ act: fc.constant('servers changed' as const) }),
        fc.record({ act: fc.constant('wait' as const), ms: fc.integer({ min: 0, max: 5_000 }) }),
      );
      const outcome = fc.constantFrom('served', 'served', 'slow', 'refused', 'lost');
      await fc.assert(
        fc.property(
          fc.array(step, { maxLength: 30 }),
          fc.array(outcome, { maxLength: 40 }),
          async (steps, outcomes) => {
            const { clock, servers, state, antiEntropy, addService } = setUp();
            const left = [...outcomes];
            servers.reject = () => (left[0] === 'refused' ? (left.shift(), 'No cluster leader') : undefined);
            servers.beforeResponse = async () => {
              const next = left.shift();
              if (next === 'slow') await new Promise<void>((resolve) => clock.after(2_000, resolve));
              // The call took effect, but its response is lost.
              if (next === 'lost') throw new Error('rpc error making call: EOF');
            };
            antiEntropy.start();
            for (const each of steps) {
              if (each.act === 'set') addService(each.id, each.port);
              else if (each.act === 'remove') state.removeService(each.id);
              else if (each.act === 'status') state.updateCheck(`service:${each.id}`, each.status, '');
              else if (each.act === 'forge') {
                servers.services.set(each.id, serviceRecord({ id: each.id, name: 'web', port: each.port }));
              } else if (each.act === 'lose') servers.services.delete(each.id);
              else if (each.act === 'servers changed') antiEntropy.serversChanged();
              else await clock.advance(each.ms);
            }
            await clock.advance(600_000);
            const view = (services: Iterable<NodeService>, checks: Iterable<HealthCheck>): unknown => [
              [...services].map(({ ID, Port }) => `${ID} ${Port}`).toSorted(),
              [...checks].map(({ CheckID, Status }) => `${CheckID} ${Status}`).toSorted(),
            ];
            expect(view(servers.services.values(), servers.checks.values())).toEqual(
              view(state.serviceRecords.values(), state.checkRecords.values()),
            );
            antiEntropy.stop();
          },
        ),
        { numRuns: 200 },
      );
    },
  );

  test.each([
    [1, 1],
    [128, 1],
    [129, 2],
    [256, 2],
    [512, 3],
    [8192, 7],
  ])('with %i members, the sync jitter is scaled by the factor %i', (members, factor) => {
    expect(scaleFactor(members)).toBe(factor);
  });

  test('sameValue treats missing, null and empty values as equal, and respects array order', () => {
    expect(sameValue({ a: null, b: [] }, {})).toBe(true);
    expect(sameValue({ a: ['x', 'y'] }, { a: ['y', 'x'] })).toBe(false);
    expect(sameValue({ a: { Port: 1 } }, { a: { Port: 2 } })).toBe(false);
  });
});

describe('with servers of newer Consul versions', () => {
  const virtual = { 'consul-virtual': { Address: '240.0.0.1', Port: 80 } };

  test('a consul-virtual address that a server assigned is copied to the local state without sending the service again', async () => {
    const { clock, servers, state, antiEntropy, addService } = setUp();
    addService('web-1');
    antiEntropy.start();
    await clock.advance(1);
    const stored = servers.services.get('web-1')!;
    servers.services.set('web-1', { ...stored, TaggedAddresses: { ...stored.TaggedAddresses, ...virtual } });
    servers.calls.length = 0;
    antiEntropy.start();
    await clock.advance(1);
    expect(servers.calls).toEqual(['Catalog.NodeServiceList', 'Health.NodeChecks']);
    expect(state.serviceRecords.get('web-1')?.TaggedAddresses).toEqual({ ...stored.TaggedAddresses, ...virtual });
  });

  test.each([
    'rate limit exceeded, try again later or against a different server',
    'rate limit exceeded for operation that can only be performed by the leader, try again later',
  ])('a registration that is rejected with "%s" is retried soon', async (rejection) => {
    const { clock, servers, antiEntropy, addService } = setUp();
    antiEntropy.start();
    await clock.advance(1);
    servers.reject = (method) => (method === 'Catalog.Register' ? `rpc error making call: ${rejection}` : undefined);
    addService('web-1');
    await clock.advance(1);
    expect(servers.services.size).toBe(0);
    servers.reject = () => undefined;
    await clock.advance(6_000);
    expect([...servers.services.keys()]).toEqual(['web-1']);
  });

  test('a tagged address other than consul-virtual that was changed in the catalog is reset to the local value', async () => {
    const { clock, servers, antiEntropy, addService } = setUp();
    addService('web-1');
    antiEntropy.start();
    await clock.advance(1);
    const stored = servers.services.get('web-1')!;
    servers.services.set('web-1', { ...stored, TaggedAddresses: { lan: { Address: '192.0.2.9', Port: 1 } } });
    antiEntropy.start();
    await clock.advance(1);
    expect(servers.services.get('web-1')).toEqual(stored);
  });

  const member = (build: string): Member => ({
    Name: 's1',
    Addr: '192.0.2.1',
    Port: 8301,
    Tags: { role: 'consul', dc: 'dc1', port: '8300', vsn: '2', raft_vsn: '3', build },
    Status: memberStatus.alive,
    ProtocolMin: 1,
    ProtocolMax: 5,
    ProtocolCur: 2,
    DelegateMin: 2,
    DelegateMax: 5,
    DelegateCur: 4,
  });

  test.each([
    ['1.8.7', false],
    ['1.8.7:portolan', false],
    ['1.9.0', true],
    ['1.22.0:abcdef12', true],
    ['2.1.0', true],
  ])('with a server of build %s, the node metadata includes consul-version: %s', async (build, isSent) => {
    const holder: { antiEntropy?: AntiEntropy } = {};
    const meta = new NodeMeta({
      configured: () => ({ rack: 'a' }),
      version: '1.8.7',
      onChange: () => holder.antiEntropy?.nodeInfoChanged(),
    });
    const { clock, servers, antiEntropy } = setUp(0, { node: () => ({ ...identity, Meta: meta.current }) });
    holder.antiEntropy = antiEntropy;
    antiEntropy.start();
    await clock.advance(1);
    meta.membersChanged([member(build)]);
    await clock.advance(1);
    const expected = { rack: 'a', 'consul-network-segment': '', ...(isSent ? { 'consul-version': '1.8.7' } : {}) };
    expect(servers.node.Meta).toEqual(expected);
    servers.calls.length = 0;
    // The node metadata does not change when the last server of a newer Consul version leaves or rejoins.
    meta.membersChanged([member('1.8.7')]);
    meta.membersChanged([member(build)]);
    antiEntropy.start();
    await clock.advance(1);
    expect(servers.calls).toEqual(['Catalog.NodeServiceList', 'Health.NodeChecks']);
  });
});

describe('one item that cannot be synced', () => {
  test('an item that keeps failing with "No cluster leader" does not delay the other items', async () => {
    const { clock, servers, state, antiEntropy, addService } = setUp(0, { isLimited: () => true });
    servers.reject = (_, { Service }) =>
      (Service as NodeService | undefined)?.ID === 'bad' ? 'No cluster leader' : undefined;
    antiEntropy.start();
    addService('bad');
    addService('good');
    await clock.advance(7000);
    state.updateCheck('service:good', 'warning', 'slow');
    await antiEntropy.syncChanges();
    expect(servers.checks.get('service:good')?.Status).toBe('warning');
    servers.reject = () => undefined;
    await clock.advance(31_000);
    expect(servers.services.has('bad')).toBe(true);
  });

  test('the checks of a rejected service are still synced if the catalog holds an earlier version of the service', async () => {
    const { clock, servers, state, antiEntropy, addService } = setUp();
    antiEntropy.start();
    addService('web-1');
    await clock.advance(1);
    servers.reject = (_, { Service }) => (Service === undefined ? undefined : 'invalid service');
    addService('web-1', 81);
    state.updateCheck('service:web-1', 'warning', 'slow');
    await antiEntropy.syncChanges();
    expect(servers.checks.get('service:web-1')?.Status).toBe('warning');
  });
});

test('a service that is removed and registered again before the next sync loses its old checks in the catalog', async () => {
  const { clock, servers, state, antiEntropy, addService } = setUp();
  antiEntropy.start();
  addService('web-1');
  await clock.advance(1);
  state.removeService('web-1');
  state.setService({ service: serviceRecord({ id: 'web-1', name: 'web' }), token: '', origin: 'api' });
  await antiEntropy.syncChanges();
  expect([...servers.services.keys()]).toEqual(['web-1']);
  expect([...servers.checks.keys()]).toEqual([]);
});

describe("a container's service whose rename is denied", () => {
  const acl = { user: () => 'user', files: () => 'files', agent: () => 'agent', accessorOf: async () => 'accessor' };

  test.each([
    ['only the old name', ['postgres'], 'shop-db', []],
    ['only the new name', ['shop-db'], 'shop-db', ['shop-db']],
    ['nothing, and the name has not changed', [], 'postgres', ['postgres']],
  ])('if the token allows %s', async (_title, allowed, name, listed) => {
    const { servers, state, antiEntropy } = setUp(0, { acl });
    const register = (serviceName: string): Promise<void> => {
      const service = serviceRecord({ id: 'db', name: serviceName, port: 5432 });
      state.setService({ service, token: '', origin: 'registrator' });
      for (const { check, definition } of serviceChecks('n1', service, [{ ttlMs: 1000 }]))
        state.setCheck({ check, definition, token: '', origin: 'registrator' });
      return antiEntropy.syncChanges();
    };
    antiEntropy.start();
    await register('postgres');
    servers.reject = (method, { Service, Token }) => {
      const names = [Service as NodeService | undefined, servers.services.get('db')].flatMap((it) => it?.Service ?? []);
      const isAllowed = Token === 'agent' || names.every((each) => allowed.includes(each));
      return /^Catalog\.(?:Register|Deregister)$/.test(method) && !isAllowed ? 'Permission denied' : undefined;
    };
    await register(name);
    expect([...servers.services.values()].map(({ Service }) => Service)).toEqual(listed);
    expect([...servers.checks.values()].map(({ ServiceName }) => ServiceName)).toEqual(listed);
  });
});
