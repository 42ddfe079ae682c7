// One seeded run of three servers with ACLs and three clients that follow the lists of services and members. Services,
// nodes, policies and the clients' tokens change while faults are injected. After each repair, the copies are compared with
// what `Catalog.ListServices` and `Catalog.ListNodes` return for the same token.
import { defaultDnsOptions } from '../../../src/dns/index.ts';
import { parseConsulServer } from '../../../src/cluster/gossip/index.ts';
import { sleep } from '../../../src/base/interfaces/index.ts';
import {
  type CallName,
  type CallRequest,
  emptyPolicy,
  emptyService,
  emptyToken,
  type ListChanges,
  type Member,
  memberStatus,
} from '../../../src/base/model/index.ts';
import { raftOptions } from '../../../src/cluster/raft/index.ts';
import { Router } from '../../../src/cluster/router/index.ts';
import { type CallServer, rpcHoldTimeoutMs } from '../../../src/cluster/rpc/index.ts';
import { CatalogList } from '../../../src/host/virtual-addresses/catalog-list.ts';
import { CatalogReader } from '../../../src/host/virtual-addresses/catalog-reader.ts';
import { silentLogger as logger } from '../../helpers/logger.ts';
import { silentMetrics as metrics } from '../../helpers/metrics.ts';
import { RecordingProblems } from '../../helpers/problems.ts';
import { CatalogHistory } from './lookups/catalog-history.ts';
import { faultKinds, Faults } from './lookups/faults.ts';
import { aclTokens, createTokens, serverAcl } from './lookups/tokens.ts';
import { ProcessClock } from './process-clock.ts';
import { ServerCluster } from './server-cluster.ts';

const rounds = 2;
const faultsPerRound = 3;
/** The maximum pauses after a fault and between two changes, in ms. */
const faultPauseMs = 15_000;
const changePauseMs = 1000;
/** The time after a repair within which the copies must be current, in ms. It is far less than a query may block. */
const recoveryMs = 30_000;

const clientAddresses = ['10.9.0.1', '10.9.0.2', '10.9.0.3'];
/** The names of services and nodes start with one of these, and the limited token may read one of them. */
const prefixes = ['a', 'b', 'B'];
const limitedToken = '5ec2e7a0-0000-4000-8000-000000000004';
const tokens = [aclTokens.reader, limitedToken];
const rulesOf = (prefix: string): string =>
  `service_prefix "${prefix}" { policy = "read" } node_prefix "${prefix}" { policy = "read" }`;

interface Client {
  readonly address: string;
  readonly clock: ProcessClock;
  readonly router: Router;
  /** The services and the members. */
  readonly lists: CatalogList[];
  token: string;
  /** The token of each list's latest request. A new token applies from the next request on. */
  readonly sentTokens: string[];
}

function memberChanged({ router }: Client, member: Member): void {
  const server = parseConsulServer(member)!;
  if (member.Status === memberStatus.alive) router.addServer(server);
  else router.removeServer(server);
}

/** Each list has one line for each name, with its addresses. */
interface Comparison {
  readonly copy: readonly (readonly string[])[];
  readonly catalog: readonly (readonly string[])[];
  readonly description: string;
}

export class ListSimulation {
  /** The kinds of fault, change and reply that have occurred. */
  readonly events = new Set<string>();
  readonly #seed: number;
  readonly #cluster: ServerCluster;
  readonly #clients = new Map<string, Client>();
  readonly #timeline: string[] = [];
  #policyId = '';
  #isChanging = false;

  constructor(seed: number) {
    this.#seed = seed;
    // An idle leader's keepalives would otherwise be most of the work.
    const timing = { ...raftOptions(2), commitTimeoutMs: 450 };
    this.#cluster = new ServerCluster({ seed, expect: 3, timing, server: { acl: serverAcl } });
  }

  async run(compare: (comparison: Comparison) => void): Promise<void> {
    const cluster = this.#cluster;
    const faults = await this.#setUp();
    const compareAll = async (): Promise<void> => {
      await cluster.clock.advance(recoveryMs);
      for (const client of this.#clients.values()) compare(await this.#comparisonOf(client));
    };
    for (let round = 0; round < rounds; round++) {
      const { leader } = cluster;
      this.#isChanging = true;
      for (let at = 0; at < faultsPerRound; at++) {
        await cluster.clock.advance(cluster.random.next() * faultPauseMs);
        // The first fault depends only on the seed and the round, so that a few seeds cover every kind.
        const fault = await faults.inject(
          at === 0 ? faultKinds[(this.#seed * rounds + round) % faultKinds.length] : undefined,
        );
        if (fault !== undefined) this.#record(fault.kind, fault.subject);
      }
      await cluster.clock.advance(cluster.random.next() * faultPauseMs);
      this.#isChanging = false;
      await faults.repair();
      if ((await cluster.waitForLeader()) !== leader) this.#record('new leader', cluster.leader!.name);
      await compareAll();
    }
    // No later change helps a client to notice this restore, and one client is cut off while it happens.
    this.#record('cutClient', faults.cutClient());
    const restored = await faults.restore();
    if (restored !== undefined) this.#record('restore', restored);
    await cluster.clock.advance(faultPauseMs);
    await faults.repair();
    await compareAll();
  }

  async #setUp(): Promise<Faults> {
    const cluster = this.#cluster;
    for (let at = 0; at < 3; at++) await cluster.join(cluster.machine());
    const leader = await cluster.waitForLeader();
    await createTokens(cluster);
    const Token = aclTokens.management;
    const Policy = { ...emptyPolicy, Name: 'limited', Rules: rulesOf('a') };
    this.#policyId = (await cluster.call(leader, 'ACL.PolicySet', { Token, Policy })).ID;
    const ACLToken = { ...emptyToken, SecretID: limitedToken, Policies: [{ ID: this.#policyId, Name: '' }] };
    await cluster.call(leader, 'ACL.TokenSet', { Token, Create: true, ACLToken });
    for (const name of ['a0', 'b0'])
      await cluster.call(leader, 'Catalog.Register', { ...this.#registration(name, name, name), Token });
    const faults = new Faults({
      cluster,
      history: new CatalogHistory(cluster.clock),
      clientAddresses,
      startServer: (machine) => cluster.join(machine),
      restartClient: (address) => this.#startClient(address),
    });
    await faults.backUp();
    cluster.onMember = (member) => this.#clients.forEach((client) => memberChanged(client, member));
    for (const address of clientAddresses) this.#startClient(address);
    void this.#changeRepeatedly();
    return faults;
  }

  /** Starts a client, and kills the one that runs at this address. */
  #startClient(address: string): void {
    const cluster = this.#cluster;
    const previous = this.#clients.get(address);
    if (previous !== undefined) {
      previous.clock.isDead = true;
      cluster.rpc.drop(previous);
    }
    const clock = new ProcessClock(cluster.clock);
    const problems = new RecordingProblems();
    const common = { clock, random: cluster.random.fork(), logger, metrics, problems, memberCount: () => 6 };
    const router = new Router({
      ...common,
      datacenter: 'dc1',
      callServer: this.#observed(cluster.rpc.callerOf({ address, clock })),
      pool: { forget: (server) => cluster.rpc.close({ address, clock }, server.address) },
      dial: () => Promise.reject(new Error('snapshots through a client are not simulated')),
      limits: () => ({ rpcRate: Infinity, rpcMaxBurst: 0 }),
      rpcHoldTimeoutMs,
    });
    const client: Client = { address, clock, router, token: this.#pick(tokens), lists: [], sentTokens: [] };
    this.#clients.set(address, client);
    for (const member of cluster.members) memberChanged(client, member);
    for (const [at, name] of (['services', 'members'] as const).entries()) {
      const reader = new CatalogReader({
        ...common,
        caller: router.caller,
        permissions: { onChange() {}, reload() {} },
        token: () => (client.sentTokens[at] = client.token),
        dns: () => ({ ...defaultDnsOptions, nodeName: address, datacenter: 'dc1' }),
      });
      client.lists[at] = new CatalogList({ ...common, hasOnlyPortolanServers: () => true }, reader, name, 'dc1');
      client.lists[at].follow(new AbortController().signal, () => undefined);
    }
  }

  /** Records the kinds of reply that a client receives. */
  #observed(callServer: CallServer): CallServer {
    let lastServer: string | undefined;
    return async (server, method, request, options) => {
      const reply = await callServer(server, method, request, options);
      if (method !== 'Internal.ServiceChanges') return reply;
      const { IsFull, Index } = reply as ListChanges;
      const { Since } = request as CallRequest<'Internal.ServiceChanges'>;
      if (Since > 0 && IsFull) this.events.add(Index < Since ? 'older state' : 'full list after the first');
      if (!IsFull) this.events.add(server.name === lastServer ? 'changes' : 'changes from another server');
      lastServer = server.name;
      return reply;
    };
  }

  async #changeRepeatedly(): Promise<void> {
    const { clock, random } = this.#cluster;
    for (;;) {
      await sleep(clock, random.next() * changePauseMs);
      if (this.#isChanging) this.#change();
    }
  }

  /** Sends one change to any server. It may fail, and its outcome may stay unknown. */
  #change(): void {
    const { random, alive } = this.#cluster;
    const send = <M extends CallName>(method: M, request: Omit<CallRequest<M>, 'Datacenter'>): void => {
      const sent = { Datacenter: 'dc1', Token: aclTokens.management, ...request } as CallRequest<M>;
      void this.#pick(alive)
        ?.process!.server.caller.call(method, sent)
        .catch(() => undefined);
    };
    const nameOf = (count: number): string => `${this.#pick(prefixes)}${random.integer(count)}`;
    const [Node, ID, choice] = [nameOf(3).toLowerCase(), nameOf(2), random.next()];
    if (choice < 0.55) send('Catalog.Register', this.#registration(Node, ID, nameOf(6)));
    else if (choice < 0.8) send('Catalog.Deregister', { Node, ServiceID: ID });
    else if (choice < 0.92) send('Catalog.Deregister', { Node });
    else if (choice < 0.96) {
      const prefix = this.#pick(prefixes);
      this.#record('new policy', prefix);
      send('ACL.PolicySet', {
        Policy: { ...emptyPolicy, ID: this.#policyId, Name: 'limited', Rules: rulesOf(prefix) },
      });
    } else {
      const client = this.#pick([...this.#clients.values()]);
      client.token = tokens.find((token) => token !== client.token)!;
      this.#record('new token', client.address);
    }
  }

  #registration(Node: string, ID: string, Service: string) {
    const nodeId = Buffer.from(Node).toString('hex').padEnd(32, '0');
    return {
      Node,
      ID: nodeId.replace(/(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-'),
      Address: `10.8.0.${1 + this.#cluster.random.integer(3)}`,
      Service: { ...emptyService, ID, Service },
    };
  }

  async #comparisonOf({ address, sentTokens, lists }: Client): Promise<Comparison> {
    const cluster = this.#cluster;
    const { Services } = await cluster.call(cluster.leader!, 'Catalog.ListServices', { Token: sentTokens[0]! });
    const { Nodes } = await cluster.call(cluster.leader!, 'Catalog.ListNodes', { Token: sentTokens[1]! });
    return {
      copy: lists.map(({ entries }) =>
        [...entries.values()].map(({ Name, Addresses }) => [Name, ...Addresses].join(' ')).sort(),
      ),
      catalog: [
        [...Services].map(([name]) => name).sort(),
        Nodes.map(({ Node, Address }) => `${Node} ${Address}`).sort(),
      ],
      description: `the lists of ${address} with seed ${this.#seed}, after:\n${this.#timeline.join('\n')}\n`,
    };
  }

  #record(event: string, subject: string): void {
    this.events.add(event);
    this.#timeline.push(`${Math.round(this.#cluster.clock.monotonicMs())} ms: ${event} ${subject}`);
  }

  #pick<T>(from: readonly T[]): T {
    return from[this.#cluster.random.integer(from.length)]!;
  }
}
