// Runs a random history of routine changes on one to five servers, with the autopilot policy of a secure cluster. After
// each change, every running server must become a voter, no dead voter may outlast its replacement, and no client may
// have lost its service or its session. A client that dies together with servers must fail within a limit. Only
// servers that hear each other but not the clients may end a session.
import { nsPerMs } from '../../../../src/base/lib/index.ts';
import { autopilotDefaults } from '../../../../src/base/model/index.ts';
import { quorumOf, raftOptions, suffrage } from '../../../../src/cluster/raft/index.ts';
import { type Machine, ServerCluster, suspicionMs } from '../server-cluster.ts';
import { Clients } from './clients.ts';

const serversMax = 5;
const changesPerRun = 7;
/** The time in which the servers must complete a change, in ms. It includes one full reconciliation. */
const settleMs = 180_000;
/** The time in which autopilot would remove a voter that has just died, in ms. */
const cleanupMs = 20_000;
/** The leader's wait for members to rejoin, and the full reconciliation after it, in ms. */
const reconciliationMs = 65_000;
/**
 * The longest time for which leaders may list a dead client as healthy, in ms. One leader needs up to 7 s, and another
 * election may interrupt it.
 */
const deadClientHealthyMsMax = 14_000;
const samplingMs = 500;
/** The longest time from an election until a late network reaches the first client, and then the next one, in ms. */
const lateNetworkMsMax = 40_000;
const networkSpreadMsMax = 6_000;
/** A leader that hears from a client sooner than this, in ms, has no late network, and fails a silent one after 4 s. */
const lateNetworkMsMin = 3_000;
/** The time in which a leader must restore a failed client that responds again, in ms. It covers one unanswered probe. */
const recoveryMs = 3_500;
/** The longest time until a server that has just started hears of another server, and of a client, in ms. */
const serverDiscoveryMs = 2_000;
const clientDiscoveryMs = 45_000;

/** The default timing. An idle leader sends its commit index less often, which makes a run several times cheaper. */
const timing = { ...raftOptions(5), commitTimeoutMs: 900 };
const autopilot = { ...autopilotDefaults, LastContactThreshold: 2_000 * nsPerMs };

export const changeKinds = [
  'grow',
  'shrink',
  'fail',
  'replace',
  'restart',
  'powerCut',
  'lateNetwork',
  'renameClient',
  'duplicateName',
] as const;
export type ChangeKind = (typeof changeKinds)[number];

export class MembershipSimulation {
  readonly #seed: number;
  readonly #cluster: ServerCluster;
  readonly #clients: Clients;
  readonly #history: string[] = [];
  /** The servers that have died and are still voters. */
  #dead: Machine[] = [];
  #addresses = 0;

  constructor(seed: number) {
    this.#seed = seed;
    this.#cluster = new ServerCluster({
      seed,
      expect: [1, 3, 5][seed % 3]!,
      timing,
      encodesCalls: false,
      server: { autopilot, awaitsReplacements: true },
      // A new server can be added only after it has joined the pool, and a join transfers all members.
      discoveryMs: ({ Tags }, isFirstStart) =>
        this.#cluster.random.next() *
        (Tags['role'] === 'consul' || isFirstStart ? serverDiscoveryMs : clientDiscoveryMs),
    });
    this.#clients = new Clients(this.#cluster);
  }

  /**
   * @param kinds The changes from which the history is drawn.
   * @returns the kinds of the changes that were made.
   * @throws Error with the seed and the history if a rule is violated.
   */
  async run(kinds: readonly ChangeKind[] = changeKinds): Promise<readonly ChangeKind[]> {
    const cluster = this.#cluster;
    const made: ChangeKind[] = [];
    try {
      do await cluster.join(cluster.machine());
      while (cluster.machines.length < cluster.machines[0]!.expect);
      await cluster.waitForLeader();
      for (let count = 0; count < 2; count++) await this.#clients.add();
      while (made.length < changesPerRun) {
        const kind = this.#pick(kinds);
        if (!(await this[kind]())) continue;
        made.push(kind);
        await this.#settle();
      }
      await cluster.clock.advance(reconciliationMs);
      await this.#settle();
    } catch (error) {
      const history = this.#history.join('\n');
      throw new Error(`seed ${this.#seed}: ${(error as Error).message}\n${history}`, { cause: error });
    }
    return made;
  }

  // Each change returns false if it is impossible in the current state.

  async grow(): Promise<boolean> {
    const count = Math.min(1 + this.#cluster.random.integer(2), serversMax - this.#cluster.alive.length);
    if (count === 0 || this.#dead.length > 0) return false;
    for (let added = 0; added < count; added++) await this.#add();
    return true;
  }

  async shrink(): Promise<boolean> {
    const { alive } = this.#cluster;
    if (alive.length === 1 || this.#dead.length > 0) return false;
    const machine = this.#pick(alive);
    this.#record(`${machine.name} leaves`);
    await this.#cluster.leave(machine);
    return true;
  }

  async fail(): Promise<boolean> {
    if (this.#tolerance === 0) return false;
    // With an even number of voters, the replacement of this server has been added in advance.
    const isReplaced = (this.#cluster.alive.length + this.#dead.length) % 2 === 0;
    this.#kill();
    if (isReplaced) this.#dead.pop();
    const expected = this.#dead.length;
    await this.#cluster.clock.advance(cleanupMs);
    await this.#settle();
    if (this.#dead.length < expected) throw new Error('a dead voter was removed without a replacement');
    return true;
  }

  /** Replaces some dead servers. They may have died just before, and the leader may restart in the middle. */
  async replace(): Promise<boolean> {
    const cluster = this.#cluster;
    const isOdd = (cluster.alive.length + this.#dead.length) % 2 === 1;
    if (isOdd) while (this.#tolerance > 0 && this.#chance(0.7)) this.#kill();
    if (this.#dead.length === 0) return false;
    const toleranceBefore = this.#tolerance;
    const count = 1 + cluster.random.integer(this.#dead.length);
    const unreplaced = this.#dead.length - count;
    for (const former of this.#dead.slice(0, count)) {
      await this.#pause(5_000);
      const name = this.#pick([former.name, former.name.toUpperCase(), undefined]);
      await this.#add({ ...(name && { name }), ...(this.#chance(0.3) && { address: former.address }) });
    }
    if (this.#chance(0.3)) {
      await this.#pause(25_000);
      if (cluster.leader !== undefined) await this.#restart([cluster.leader]);
    }
    await this.#settle(unreplaced);
    if (this.#tolerance < toleranceBefore + count) throw new Error(`the failure tolerance is only ${this.#tolerance}`);
    return true;
  }

  async restart(): Promise<boolean> {
    const { alive } = this.#cluster;
    await this.#restart(this.#chance(0.4) ? alive : [this.#pick(alive)]);
    return true;
  }

  /** Restarts the leader or all servers, while a client that has died with them stays away. */
  async powerCut(): Promise<boolean> {
    const cluster = this.#cluster;
    const { name, restart } = this.#clients.kill();
    this.#record(`client ${name} dies`);
    let healthyMs = 0;
    const isHealthy = () => this.#isHealthy(name);
    const sample = () => {
      if (isHealthy()) healthyMs += samplingMs;
      sampler = cluster.clock.after(samplingMs, sample);
    };
    let sampler = cluster.clock.after(samplingMs, sample);
    await this.#restart(this.#chance(0.7) ? cluster.alive : [cluster.leader!]);
    await cluster.waitForLeader();
    if (this.#chance(0.4)) {
      await this.#pause(5_000);
      if (cluster.leader !== undefined) await this.#restart([cluster.leader]);
    }
    const isDecided = () => healthyMs > deadClientHealthyMsMax || (cluster.leader !== undefined && !isHealthy());
    await cluster.clock.advanceUntil(isDecided, settleMs);
    sampler.cancel();
    if (healthyMs > deadClientHealthyMsMax) throw new Error(`the dead client ${name} stays healthy`);
    await this.#pause(reconciliationMs);
    this.#record(`client ${name} starts`);
    await restart();
    return true;
  }

  /** Restarts all servers while the clients are cut off. The network then returns to one client after another. */
  async lateNetwork(): Promise<boolean> {
    const cluster = this.#cluster;
    const isSole = cluster.alive.length === 1;
    const names = this.#clients.cutOff();
    this.#record('the clients are cut off');
    // A leader removes a client that stays silent for a minute. So that `lateNetworkMsMax` holds, only a server that the
    // election needs may start late.
    const quorum = quorumOf(cluster.alive.length + this.#dead.length);
    const mayStartLate = (): boolean => cluster.alive.length < quorum;
    await this.#restart(cluster.alive, mayStartLate);
    await cluster.waitForLeader();
    if (this.#chance(0.4)) {
      await this.#pause(10_000);
      if (cluster.leader !== undefined) await this.#restart([cluster.leader], mayStartLate);
      await cluster.waitForLeader();
    }
    await cluster.clock.advance(lateNetworkMsMin);
    await this.#pause(lateNetworkMsMax - lateNetworkMsMin);
    for (const name of names) {
      this.#record(`the network returns to client ${name}`);
      cluster.unreachableClients.delete(name);
      await cluster.clock.advance(recoveryMs);
      if (!this.#isHealthy(name)) throw new Error(`the client ${name} responds but is not healthy`);
      await this.#pause(networkSpreadMsMax - recoveryMs);
    }
    // Servers that hear each other cannot tell these clients from dead ones.
    if (!isSole) await this.#clients.replaceSessions();
    return true;
  }

  async renameClient(): Promise<boolean> {
    this.#record(await this.#clients.rename());
    return true;
  }

  duplicateName(): boolean {
    this.#record(this.#clients.toggleDuplicate());
    return true;
  }

  #isHealthy(name: string): boolean {
    return this.#cluster.leader?.process!.store.nodeCheck(name, 'serfHealth')?.Status === 'passing';
  }

  /** The number of further servers that may fail. */
  get #tolerance(): number {
    const { length } = this.#cluster.alive;
    return length - quorumOf(length + this.#dead.length);
  }

  async #add(given: { readonly name?: string; readonly address?: string } = {}): Promise<void> {
    const cluster = this.#cluster;
    // A new server has the setting of the cluster's secret, unless that would make it create a cluster of its own.
    const { expect } = cluster.machines[0]!;
    const isTaken = cluster.alive.some(
      ({ name, address }) => name.toLowerCase() === given.name?.toLowerCase() || address === given.address,
    );
    const machine = cluster.machine({ ...(!isTaken && given), expect: expect === 1 ? 0 : expect });
    this.#record(`${machine.name} joins at ${machine.address}`);
    await cluster.join(machine);
  }

  #kill(): void {
    const machine = this.#pick(this.#cluster.alive);
    this.#record(`${machine.name} dies`);
    this.#cluster.kill(machine);
    this.#dead.push(machine);
  }

  /** Stops the servers together and starts them one after another, some with a new name or address. */
  async #restart(machines: readonly Machine[], mayStartLate = (): boolean => true): Promise<void> {
    this.#record(`${machines.map(({ name }) => name).join(', ')} stop`);
    for (const machine of machines) this.#cluster.kill(machine);
    for (const machine of machines) {
      await this.#pause(this.#chance(0.3) && mayStartLate() ? 25_000 : 3_000);
      if (this.#chance(0.3)) {
        // Gossip admits the new name only after the old one has failed.
        await this.#cluster.clock.advance(suspicionMs);
        machine.name = this.#chance(0.5) ? machine.name.toUpperCase() : `${machine.name}r`;
      }
      if (this.#chance(0.2)) machine.address = `10.0.1.${++this.#addresses}`;
      this.#record(`${machine.name} starts at ${machine.address}`);
      await this.#cluster.join(machine);
    }
  }

  /** Waits until all running servers and at most `deadMax` others are in the configuration, and checks the clients. */
  async #settle(deadMax = this.#dead.length): Promise<void> {
    const cluster = this.#cluster;
    const deadlineMs = cluster.clock.monotonicMs() + settleMs;
    for (let reason = this.#whyUnsettled(deadMax); reason !== undefined; reason = this.#whyUnsettled(deadMax)) {
      if (cluster.failure !== undefined) throw cluster.failure;
      if (cluster.clock.monotonicMs() > deadlineMs) throw new Error(reason);
      await cluster.clock.advance(1_000);
    }
    const { Servers } = cluster.leader!.process!.log.configuration;
    this.#dead = cluster.machines.filter(({ id, process }) => !process && Servers.some(({ ID }) => ID === id));
    this.#clients.check();
  }

  #whyUnsettled(deadMax: number): string | undefined {
    const { leader, alive } = this.#cluster;
    if (leader === undefined) return 'there is no leader';
    const { log, node } = leader.process!;
    const { Servers } = log.configuration;
    for (const { id, name, address, process } of alive) {
      const entry = Servers.find(({ ID }) => ID === id);
      if (entry?.Suffrage !== suffrage.voter || entry.Address !== `${address}:8300`) return `${name} is not a voter`;
      if (!process!.node.isCurrent || process!.node.commitIndex < node.configuration.index) return `${name} is behind`;
    }
    const dead = Servers.length - alive.length;
    return dead > deadMax ? `${dead} dead voters remain instead of ${deadMax}` : undefined;
  }

  #record(text: string): void {
    this.#history.push(`${(this.#cluster.clock.monotonicMs() / 1000).toFixed(1)} s: ${text}`);
  }

  #pause(maxMs: number): Promise<void> {
    return this.#cluster.clock.advance(this.#cluster.random.next() * maxMs);
  }

  #chance(probability: number): boolean {
    return this.#cluster.random.next() < probability;
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.#cluster.random.integer(items.length)]!;
  }
}
