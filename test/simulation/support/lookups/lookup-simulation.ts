// One seeded run of three servers and three clients. Services change and every agent looks them up, while faults are
// injected and repaired. At the end, the cluster must elect a leader and all agents must return current results.
import { sleep } from '../../../../src/base/interfaces/index.ts';
import { type CallRequest, memberStatus } from '../../../../src/base/model/index.ts';
import { raftOptions } from '../../../../src/cluster/raft/index.ts';
import { type Machine, ServerCluster } from '../server-cluster.ts';
import { type Agent, type ClientAgent, serverAgent, startClient } from './agents.ts';
import { CatalogHistory, type Service } from './catalog-history.ts';
import { type FaultKind, faultKinds, Faults } from './faults.ts';
import type { LookupResult } from './lookup-apis.ts';
import { LookupRules, type Mode, type Rule } from './lookup-rules.ts';
import { aclTokens, createTokens, noTokens, serverAcl, type Tokens } from './tokens.ts';

const faultsPerRun = 5;
/** The maximum pause after a fault, in ms. Each pause is short or long, so that faults both overlap and persist. */
const faultPausesMs = [1000, 8000, 30_000];
/** The time that lookups continue after the last repair has produced a leader, in ms. */
const finalPhaseMs = 18_000;
/** The maximum pauses between the lookups of a client and of a server, between writes and between local changes, in ms. */
const clientPauseMs = 2000;
const serverPauseMs = 6000;
const writePauseMs = 6000;
const localChangePauseMs = 15_000;
/** The maximum time until a restarted client has joined, in ms. */
const joinMs = 3000;
const connectivityIntervalMs = 500;
/** The interval of an idle leader's keepalives is raised from 50 ms, because they would be most of the work. */
const commitTimeoutMs = 450;

const clientAddresses = ['10.9.0.1', '10.9.0.2', '10.9.0.3'];
const clientSettings = ['', '', 'dns_config { use_cache = true }', 'dns_config { max_stale = "20s" }'];
/** The lookups are drawn from these lists, so `db` is rarely read and usually not watched. */
const serviceChoices: readonly Service[] = ['web', 'web', 'web', 'web', 'app', 'app', 'app', 'app', 'db'];
const serverModes: readonly Mode[] = ['dns', 'dns', 'stale', 'stale', 'max_stale=5s', 'leader'];
const clientModes: readonly Mode[] = [...serverModes, 'dns', 'dns', 'stale', 'max_stale=20s', 'cached'];

/** One in this many seeds encodes its RPC calls. */
const encodingSeedInterval = 10;
/** One in this many seeds also checks the distribution of DNS responses, which takes many queries. */
const shareSeedInterval = 20;
const shareInstances = 20;
/** With this many queries, a fair selection omits an instance in fewer than one of 10 million runs. */
const shareQueries = 400;

/** A rule was violated. The message has the seed and the faults so far. */
export class LookupViolation extends Error {
  readonly rule: Rule | 'share' | 'election';

  constructor(rule: LookupViolation['rule'], message: string) {
    super(message);
    this.rule = rule;
  }
}

/** Event counts, so that a test can check that the runs exercised each case. */
export type LookupReport = Partial<Record<FaultKind | 'write' | 'result' | 'error' | 'outageResult' | 'wake', number>>;

export class LookupSimulation {
  readonly #seed: number;
  readonly #tokens: Tokens;
  readonly #cluster: ServerCluster;
  readonly #history: CatalogHistory;
  readonly #report: LookupReport = {};
  readonly #timeline: string[] = [];
  readonly #clients = new Map<string, ClientAgent>();
  /** The clients that have joined the gossip pool. */
  readonly #joined = new Set<ClientAgent>();
  /** Since when each link from an agent to a healthy server has worked, in ms. The outer key is the agent. */
  readonly #links = new Map<Agent, Map<Machine, number>>();
  /** The leader's commit index at the previous check of the links. */
  #commitIndex = 0;
  #addresses = 0;
  #failure: Error | undefined;

  constructor(seed: number, hasAcls = false) {
    this.#seed = seed;
    this.#tokens = hasAcls ? aclTokens : noTokens;
    const timing = { ...raftOptions(seed % 4 === 0 ? 2 : 5), commitTimeoutMs };
    this.#cluster = new ServerCluster({
      seed,
      expect: 3,
      timing,
      server: hasAcls ? { acl: serverAcl } : {},
      encodesCalls: seed % encodingSeedInterval === 1,
    });
    this.#history = new CatalogHistory(this.#cluster.clock);
  }

  /** @throws LookupViolation */
  async run(): Promise<LookupReport> {
    const cluster = this.#cluster;
    const faults = await this.#setUp();
    for (let i = 0; i < faultsPerRun; i++) {
      await this.#advance(cluster.random.next() * this.#pick(faultPausesMs));
      const atMs = Math.round(cluster.clock.monotonicMs());
      const leader = cluster.leader?.name ?? 'none';
      // The first fault depends only on the seed, so that a few consecutive seeds cover every kind.
      const fault = await faults.inject(i === 0 ? faultKinds[this.#seed % faultKinds.length] : undefined);
      if (fault === undefined) continue;
      // Until the next periodic check, a server that this fault has stopped would still count as healthy.
      this.#checkLinks();
      this.#count(fault.kind);
      this.#timeline.push(`${atMs} ms: ${fault.kind} ${fault.subject} (leader: ${leader})`);
    }
    await this.#advance(cluster.random.next() * this.#pick(faultPausesMs));
    this.#timeline.push(`${Math.round(cluster.clock.monotonicMs())} ms: final repair`);
    await faults.repair();
    await cluster.waitForLeader().catch(() => this.#violated('election', 'no leader after all faults were repaired'));
    await this.#advance(finalPhaseMs);
    if (this.#seed % shareSeedInterval === 2) await this.#checkShares();
    await this.#advance(0);
    return this.#report;
  }

  async #setUp(): Promise<Faults> {
    const cluster = this.#cluster;
    const history = this.#history;
    for (let i = 0; i < 3; i++) await cluster.join(cluster.machine());
    const leader = await cluster.waitForLeader();
    if (this.#tokens !== noTokens) await createTokens(cluster);
    const register = (service: Service) => cluster.call(leader, 'Catalog.Register', this.#registration(service, 0));
    await register('web');
    // The history starts with the last of these writes, so an empty `web` or `app` is never a correct result.
    cluster.onApplied = (store, entry) => store.hasService('app') && history.applied(store, entry);
    await register('app');
    const faults = new Faults({
      cluster,
      history,
      clientAddresses,
      startServer: async (machine) => {
        await cluster.join(machine);
        this.#startLookups(serverAgent(cluster, machine, this.#tokens));
      },
      restartClient: (address) => this.#startClient(address),
    });
    await faults.backUp();
    await cluster.waitForConvergence();
    // A power failure can lose every unsynced commit record. The snapshots keep a server from returning to the empty
    // catalog, which the history does not contain.
    await cluster.within(Promise.all(cluster.followers.map(({ process }) => process!.node.snapshot())));

    cluster.onFailure = (_, error) => (this.#failure ??= error);
    cluster.onMember = (member) => {
      for (const client of this.#joined) client.memberChanged(member);
    };
    for (const machine of cluster.machines) this.#startLookups(serverAgent(cluster, machine, this.#tokens));
    for (const address of clientAddresses) this.#startClient(address);
    this.#repeat(cluster.clock, writePauseMs, () => this.#write());
    this.#checkLinksPeriodically();
    return faults;
  }

  /** Starts a client, and kills the one that runs at this address. */
  #startClient(address: string): void {
    const cluster = this.#cluster;
    const previous = this.#clients.get(address);
    if (previous !== undefined) {
      previous.clock.isDead = true;
      this.#joined.delete(previous);
      cluster.rpc.drop(previous);
    }
    let isHealthy = cluster.random.next() < 0.7;
    const name = `c${clientAddresses.indexOf(address) + 1}`;
    const settings = this.#pick(clientSettings);
    if (settings !== '') this.#timeline.push(`${name} starts with ${settings}`);
    const client = startClient(cluster, { name, address, settings, isHealthy }, this.#tokens);
    this.#clients.set(address, client);
    client.clock.after(cluster.random.next() ** 3 * joinMs, () => {
      this.#joined.add(client);
      for (const member of cluster.members) client.memberChanged(member);
    });
    this.#repeat(client.clock, localChangePauseMs, () => client.setHealthy((isHealthy = !isHealthy)));
    this.#startLookups(client);
  }

  #startLookups(agent: Agent): void {
    const { clock, apis, isServer } = agent;
    const rules = new LookupRules(agent, this.#history, (rule, what) => this.#violated(rule, what));
    this.#links.set(agent, new Map());
    const lookUp = async (service: Service, mode: Mode, index?: number): Promise<LookupResult | undefined> => {
      const isWatch = index !== undefined;
      const lookup = rules.begin({ service, mode, isWatch, connectedMs: this.#connectedMs(agent) });
      const parameters = isWatch ? `${mode}&index=${index}` : mode;
      const result = await (mode === 'dns' ? apis.dns(service) : apis.http(service, parameters));
      if (clock.isDead) return undefined;
      const connectedMs = this.#connectedMs(agent);
      this.#count(result === undefined ? 'error' : isWatch ? 'wake' : connectedMs < 0 ? 'outageResult' : 'result');
      rules.end(lookup, result, connectedMs >= clock.monotonicMs() - lookup.startMs + lookup.connectedMs - 1);
      return result;
    };
    const fail = (error: Error): void => void (this.#failure ??= error);
    this.#repeat(clock, isServer ? serverPauseMs : clientPauseMs, () => {
      lookUp(this.#pick(serviceChoices), this.#pick(isServer ? serverModes : clientModes)).catch(fail);
    });
    // The watcher behaves like a template renderer: it keeps its index after an error, and limits its request rate.
    const watch = async (service: Service): Promise<void> => {
      for (let index = 0; ;) {
        const result = await lookUp(service, 'stale', index);
        if (result !== undefined) index = result.index! < index ? 0 : result.index!;
        await sleep(clock, result === undefined ? 2000 : 100);
      }
    };
    watch(this.#pick(['web', 'app'] as const)).catch(fail);
  }

  /** Moves, adds or removes an instance on another host. The instance on the first host of `web` and `app` stays. */
  #write(): void {
    const { leader, random } = this.#cluster;
    const caller = leader?.process!.server.caller;
    const service = this.#pick(['web', 'app', 'db'] as const);
    const host = service === 'db' ? 1 : random.integer(3);
    const written =
      host > 0 && random.next() < 0.4
        ? caller?.call('Catalog.Deregister', { ...this.#writer, Node: `host${host}`, ServiceID: service })
        : caller?.call('Catalog.Register', this.#registration(service, host));
    written?.then(
      () => this.#count('write'),
      () => {},
    );
  }

  get #writer(): { Datacenter: string; Token: string } {
    return { Datacenter: 'dc1', Token: this.#tokens.management };
  }

  /** Each registration has a new address, so that a result identifies its version. */
  #registration(service: string, host: number): CallRequest<'Catalog.Register'> {
    const number = ++this.#addresses;
    const Service = {
      ID: service,
      Service: service,
      Address: `10.1.${number >> 8}.${number & 255}`,
      Port: 1000 + host,
    };
    return { ...this.#writer, Node: `host${host}`, Address: `10.2.0.${host}`, Service } as never;
  }

  /** Records which agents can reach a healthy server. It uses the true state of the faults, not the servers' opinion. */
  #checkLinks(): void {
    const { clock, leader, alive, rpc, members } = this.#cluster;
    const node = leader?.process!.node;
    const hasLeader = node?.isLeaseHeld === true && leader!.disk.fault === undefined;
    const followsLeader = ({ address, process }: Machine): boolean =>
      hasLeader && process!.node.leaderAddress === node.leaderAddress && rpc.connects(address, leader!.address);
    const healthy = alive.filter(
      (machine) =>
        followsLeader(machine) &&
        machine.disk.fault === undefined &&
        machine.process!.node.appliedIndex >= this.#commitIndex &&
        members.some(({ Name, Status }) => Name === machine.name && Status === memberStatus.alive),
    );
    this.#commitIndex = Math.max(0, (node?.commitIndex ?? 0) - 5);
    for (const [agent, links] of this.#links) {
      if (agent.clock.isDead) this.#links.delete(agent);
      // A server with a failed disk must be as correct as any other, as long as it follows the leader.
      const reachable = agent.isServer
        ? alive.filter((machine) => machine.address === agent.address && followsLeader(machine))
        : healthy.filter(
            ({ address }) => this.#joined.has(agent as ClientAgent) && rpc.connects(agent.address, address),
          );
      for (const machine of links.keys()) if (!reachable.includes(machine)) links.delete(machine);
      for (const machine of reachable) if (!links.has(machine)) links.set(machine, clock.monotonicMs());
    }
  }

  #checkLinksPeriodically(): void {
    this.#checkLinks();
    this.#cluster.clock.after(connectivityIntervalMs, () => this.#checkLinksPeriodically());
  }

  /** Returns how long the agent has been able to reach one healthy server, or a negative number if it reaches none. */
  #connectedMs(agent: Agent): number {
    return this.#cluster.clock.monotonicMs() - Math.min(...(this.#links.get(agent)?.values() ?? []));
  }

  async #checkShares(): Promise<void> {
    const cluster = this.#cluster;
    const hosts = Array.from({ length: shareInstances }, (_, host) => host);
    const { caller } = cluster.leader!.process!.server;
    await cluster.within(
      Promise.all(hosts.map((host) => caller.call('Catalog.Register', this.#registration('large', host)))),
    );
    await this.#advance(2000);
    const { name, apis } = this.#pick([...this.#links.keys()]);
    const ports = new Set<number | undefined>();
    for (let i = 0; i < shareQueries; i++) ports.add(await cluster.within(apis.firstPort('large')));
    const omitted = hosts.filter((host) => !ports.has(1000 + host)).length;
    if (omitted > 0) this.#violated('share', `${name}: ${omitted} of ${shareInstances} instances were never first`);
  }

  /** Advances the time, and throws the first violation. */
  async #advance(ms: number): Promise<void> {
    await this.#cluster.clock.advance(ms);
    if (this.#failure !== undefined) throw this.#failure;
  }

  #violated(rule: LookupViolation['rule'], what: string): void {
    const atMs = Math.round(this.#cluster.clock.monotonicMs());
    const lines = [`seed ${this.#seed} violates the rule "${rule}" at ${atMs} ms: ${what}`, ...this.#timeline];
    this.#failure ??= new LookupViolation(rule, lines.join('\n  '));
  }

  #repeat(clock: Agent['clock'] | ServerCluster['clock'], pauseMsMax: number, action: () => void): void {
    clock.after(this.#cluster.random.next() * pauseMsMax, () => {
      action();
      this.#repeat(clock, pauseMsMax, action);
    });
  }

  #count(event: keyof LookupReport): void {
    this.#report[event] = (this.#report[event] ?? 0) + 1;
  }

  #pick<T>(from: readonly T[]): T {
    return from[this.#cluster.random.integer(from.length)]!;
  }
}
