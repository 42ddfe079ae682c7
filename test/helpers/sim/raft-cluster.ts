/**
 * Simulates a Raft cluster in one process on a virtual clock. A seed drives the faults: crashes that lose unsynced data
 * and tear writes, disks that are full, hung, failing or missing, restarts at other addresses, partitions, lost,
 * duplicated and reordered messages, clock drift, membership changes, snapshots and leadership transfers. Clients write
 * and read throughout, and these invariants are checked:
 *
 * - Each term has at most one leader.
 * - All servers apply the same entry at the same index, and logs that match at an entry match at all earlier ones.
 * - After a leader has committed an entry, no log that ends in an earlier term can win an election.
 * - Every acknowledged command is applied exactly once and is never lost.
 * - A verified read sees every command that was acknowledged before it.
 * - A majority of the latest configuration elects a leader, even if its members have different configurations.
 * - A healthy majority elects a leader and commits, whatever the state of the other servers.
 * - No server reports lost entries or repairs its log, because no fault damages synced data.
 * - After the faults end, all states converge.
 */
import { type Clock, type Logger, sleep, type Timer } from '../../../src/base/interfaces/index.ts';
import {
  protocolViolationMessage,
  type Configuration,
  DiskErrorRetry,
  type LogEntry,
  type LogStore,
  logTypes,
  openRaftDirectory,
  quorumOf,
  RaftNode,
  type RaftOptions,
  type RaftRequest,
  type RaftTransport,
  type SafetyRules,
  type StateMachine,
  suffrage,
  votersOf,
} from '../../../src/cluster/raft/index.ts';
import { type DiskFault, diskFaults, FaultyDisk } from './faulty-disk.ts';
import { RaftNetwork } from './raft-network.ts';
import { SeededRandom } from './seeded-random.ts';
import { drainUntilNextTick, VirtualClock } from './virtual-clock.ts';

/** The timeouts are scaled to the message delay, and are short enough for many elections in one run. */
const timing: RaftOptions = {
  heartbeatTimeoutMs: 300,
  electionTimeoutMs: 300,
  leaderLeaseMs: 150,
  commitTimeoutMs: 30,
  appendEntriesMax: 1,
  snapshotIntervalMs: 400,
  snapshotThreshold: 25,
  snapshotLogBytes: 256 * 1024 * 1024,
  trailingLogs: 10,
};

/**
 * Each run picks one of these limits on the entries per AppendEntries request. Small limits make partially replicated
 * logs more likely.
 */
const appendEntriesChoices = [1, 2, 8];

const delayMs = 12;
const requestTimeoutMs = 120;
const diskLatencyMs = 6;
const diskTimeoutMs = 250;
const diskRetryMs = 60;
/** The maximum duration of a disk fault. */
const diskFaultMs = 1000;
/** The size of a log segment file. It is small, so that each run creates many segments. */
const segmentBytes = 2048;
const cacheBytes = 2048;

/** The maximum clock drift, as a fraction of true time. */
const driftMax = 0.1;

const clients = 3;
const clientPauseMs = 40;
const clientTimeoutMs = 400;
const faultPauseMs = 350;
/** The timeout for a healed cluster to converge. */
const settleMs = 15_000;
/** The time that the replacement of a voter gets. */
const replacementMs = 600;

/** The fraction of new leaders that crash within `earlyCrashMs`. */
const earlyCrashRate = 0.2;
const earlyCrashMs = 80;

/**
 * The fraction of new leaders whose outgoing messages are dropped for up to `silenceMs`, so that their entries are not
 * replicated.
 */
const earlySilenceRate = 0.3;
const silenceMs = 700;

/** The probability that a leader crashes right after it applies an entry from an earlier term. */
const inheritedEntryCrashRate = 0.5;

/** The fraction of requests that are delivered again much later, during the fault phase. */
const duplicateRate = 0.08;

/**
 * Each run picks one value from each list. The first is the probability that a server restarts at another address, and
 * the second that a round of faults includes a disk fault. Both lists include 0, because runs without these faults
 * commit more entries.
 */
const moveRates = [0, 0.2, 0.6];
const diskFaultRates = [0, 0.1, 0.3];
/** The number of unused addresses. It is small, so that restarted servers often get each other's addresses. */
const spareAddresses = 1;
/** The maximum time until gossip reports a new address. */
const gossipDelayMs = 400;
/** The fraction of crashes that end only the process, so that unsynced data stays readable for a while. */
const processCrashRate = 0.3;

/** A Raft invariant was violated. */
export class RaftViolation extends Error {
  constructor(seed: number, what: string) {
    super(`seed ${seed}: ${what}`);
    this.name = 'RaftViolation';
  }
}

export interface RaftClusterOptions {
  readonly seed: number;
  /** The total number of servers. The first `members` of them bootstrap the cluster. */
  readonly servers?: number;
  readonly members?: number;
  /** The duration of the fault phase, in virtual ms. */
  readonly chaosMs?: number;
  readonly preVote?: boolean;
  /** Makes servers acknowledge entries before they are synced to disk. */
  readonly skipSync?: boolean;
  /** Makes servers respond to requests that are meant for another server. */
  readonly skipRecipientCheck?: boolean;
  readonly rules?: SafetyRules;
}

/** Event counts, so that a test can check that the run exercised each case. */
export interface RaftClusterReport {
  acknowledged: number;
  reads: number;
  crashes: number;
  elections: number;
  snapshots: number;
  installs: number;
  changes: number;
  transfers: number;
  moves: number;
  diskFailures: number;
  /** The number of times that a majority committed an entry while the other servers were down or had a failed disk. */
  minorityOutages: number;
}

interface Committed {
  readonly term: number;
  readonly text: string;
}

interface Server {
  readonly id: string;
  address: string;
  /** The address that gossip reports to the other servers. */
  gossipAddress: string;
  readonly disk: FaultyDisk;
  /** The speed of the server's clock. */
  readonly rate: number;
  clock: ServerClock | undefined;
  node: RaftNode | undefined;
  log: LogStore | undefined;
  machine: HistoryMachine | undefined;
  /** The commit index at the server's last election. */
  commitIndexAtElection: number;
}

const silent: Logger = {
  trace: () => {},
  debug: () => {},
  info: () => {},
  warn: () => {},
  error: () => {},
  named: () => silent,
};

export class RaftCluster {
  readonly report: RaftClusterReport = {
    acknowledged: 0,
    reads: 0,
    crashes: 0,
    elections: 0,
    snapshots: 0,
    installs: 0,
    changes: 0,
    transfers: 0,
    moves: 0,
    diskFailures: 0,
    minorityOutages: 0,
  };
  readonly #options: RaftClusterOptions;
  readonly #clock = new VirtualClock({ drain: drainUntilNextTick });
  readonly #random: SeededRandom;
  readonly #network: RaftNetwork;
  readonly #appendEntriesMax: number;
  readonly #moveRate: number;
  readonly #diskFaultRate: number;
  readonly #servers: Server[] = [];
  readonly #leaders = new Map<number, string>();
  /** The first entry that any server applied at each index. */
  readonly #committed = new Map<number, Committed>();
  readonly #acknowledged = new Map<number, string>();
  #acknowledgedMax = 0;
  #violation: RaftViolation | undefined;
  #chaos = true;
  #commands = 0;

  constructor(options: RaftClusterOptions) {
    this.#options = options;
    this.#random = new SeededRandom(options.seed);
    this.#appendEntriesMax = this.#pick(appendEntriesChoices)!;
    this.#moveRate = this.#pick(moveRates)!;
    this.#diskFaultRate = this.#pick(diskFaultRates)!;
    this.#network = new RaftNetwork({
      clock: this.#clock,
      random: this.#random.fork(),
      delayMs,
      timeoutMs: requestTimeoutMs,
    });
    for (let i = 0; i < (options.servers ?? 5); i++) {
      const random = this.#random.fork();
      this.#servers.push({
        id: `s${i}`,
        address: addressAt(i),
        gossipAddress: addressAt(i),
        disk: new FaultyDisk({
          clock: this.#clock,
          random,
          latencyMs: diskLatencyMs,
        }),
        rate: 1 + (random.next() * 2 - 1) * driftMax,
        clock: undefined,
        node: undefined,
        log: undefined,
        machine: undefined,
        commitIndexAtElection: 0,
      });
    }
  }

  /** @throws RaftViolation, which names the seed, if an invariant is violated. */
  async run(): Promise<RaftClusterReport> {
    const founders = this.#servers.slice(0, this.#options.members ?? 3);
    const configuration: Configuration = {
      Servers: founders.map(({ id, address }) => ({ Suffrage: suffrage.voter, ID: id, Address: address })),
    };
    this.#network.duplicateRate = duplicateRate;
    const begun = this.#begin(configuration, founders);
    await this.#advance(this.#options.chaosMs ?? 6000);
    this.#chaos = false;
    await begun;
    await this.#checkElection();
    await this.#checkElection(await this.#replaceVoterDuringOutage());
    await this.#healAll();
    // Disk faults may have left all servers without the first log entry. The cluster is then bootstrapped again, as
    // real servers would do.
    if (this.#alive().every(({ node }) => node!.lastIndex === 0)) {
      for (const { node } of founders) await node!.bootstrap(configuration);
    }
    await this.#checkMinorityOutage();
    await this.#healAll();
    await this.#settle();
    return this.report;
  }

  async #begin(configuration: Configuration, founders: readonly Server[]): Promise<void> {
    for (const server of this.#servers) await this.#start(server);
    for (const { node } of founders) await node!.bootstrap(configuration).catch(() => {});
    for (let i = 0; i < clients; i++) void this.#client(i);
    void this.#reader();
    void this.#faults();
  }

  /** Advances time by `ms`, and throws as soon as an invariant is violated. */
  async #advance(ms: number): Promise<void> {
    for (let passed = 0; passed < ms; passed += clientPauseMs) {
      await this.#clock.advance(clientPauseMs);
      if (this.#violation !== undefined) throw this.#violation;
    }
  }

  #violated(what: string): void {
    this.#violation ??= new RaftViolation(this.#options.seed, what);
  }

  async #start(server: Server): Promise<void> {
    const clock = new ServerClock(this.#clock, server.rate);
    server.clock = clock;
    if (server.disk.fault === 'missing') server.disk.fault = undefined;
    const disk = server.disk.mount();
    try {
      const monitor = new DiskErrorRetry({ clock, timeoutMs: diskTimeoutMs, retryMs: diskRetryMs });
      monitor.onChange(() => {
        if (monitor.failure !== undefined) this.report.diskFailures++;
      });
      const sizes = { segmentBytes, cacheBytes };
      const stores = await openRaftDirectory({ disk, directory: 'raft', clock, logger: silent, monitor, ...sizes });
      const { log } = stores;
      const transport = untilCrash(this.#network.transport(server.address), clock);
      const machine = new HistoryMachine((entry, text) => this.#applied(server, entry, text));
      machine.onRestore = () => {
        if (server.machine === machine) this.report.installs++;
      };
      const node = await RaftNode.start({
        ...stores,
        id: server.id,
        address: server.address,
        timing: { ...timing, appendEntriesMax: this.#appendEntriesMax },
        clock,
        random: this.#random.fork(),
        logger: {
          ...silent,
          error: (message, fields) => {
            if (message === protocolViolationMessage) this.#violated(`${server.id}: ${String(fields?.['error'])}`);
          },
        },
        log: this.#options.skipSync ? withoutSync(log) : log,
        stateMachine: machine,
        transport: this.#options.skipRecipientCheck ? withoutRecipient(transport) : transport,
        addressOf: (peer) => this.#servers.find(({ id }) => id === peer.id)!.gossipAddress,
        speaksPreVote: () => this.#options.preVote ?? false,
        onFailure: (error) => this.#violated(`${server.id} stopped: ${error.stack}`),
        ...(this.#options.rules && { rules: this.#options.rules }),
      });
      if (clock.dead) return;
      server.node = node;
      server.log = log;
      server.machine = machine;
      this.#checkUndamaged(server);
      node.onLeadership(({ role, term }) => {
        if (role !== 'leader') return;
        this.report.elections++;
        server.commitIndexAtElection = node.commitIndex;
        const other = this.#leaders.get(term);
        if (other !== undefined && other !== server.id) {
          this.#violated(`term ${term} has two leaders, ${other} and ${server.id}`);
        }
        this.#leaders.set(term, server.id);
        this.#updateAddresses();
        if (this.#chaos) this.#disruptNewLeader(server, clock);
      });
    } catch (error) {
      if (!clock.dead) this.#violated(`${server.id} does not start: ${(error as Error).stack}`);
    }
  }

  #checkUndamaged({ id, node }: Server): void {
    const { loss, repairedAtMs } = node?.health ?? {};
    if (loss !== undefined) this.#violated(`${id} reports a loss: ${JSON.stringify(loss)}`);
    if (repairedAtMs !== undefined) this.#violated(`${id} has repaired an undamaged log`);
  }

  /** Injects faults right after an election, where bugs are most likely. */
  #disruptNewLeader(server: Server, clock: ServerClock): void {
    const roll = this.#random.next();
    if (roll < earlyCrashRate) {
      this.#clock.after(this.#random.next() * earlyCrashMs, () => this.#crashIf(server, clock));
    } else if (roll < earlyCrashRate + earlySilenceRate) {
      this.#dropOutbound(server);
      this.#clock.after(this.#random.next() * silenceMs, () => this.#network.heal());
    }
  }

  /** Drops all messages that the server sends. */
  #dropOutbound(server: Server): void {
    for (const to of this.#servers) if (to !== server) this.#network.cut(server.address, to.address);
  }

  #crashIf(server: Server, clock: ServerClock): void {
    if (this.#chaos && server.clock === clock) this.#crashFor(server, this.#random.next() * 800);
  }

  #crash(server: Server): void {
    if (server.clock === undefined) return;
    this.#checkUndamaged(server);
    this.report.crashes++;
    server.clock.dead = true;
    server.clock = undefined;
    server.node = undefined;
    server.log = undefined;
    server.machine = undefined;
    this.#network.drop(server.address);
    if (this.#random.next() < processCrashRate) server.disk.unmount();
    else server.disk.crash();
  }

  /** Starts a server that is down, possibly at the address that another server had. */
  #restart(server: Server): void {
    if (server.clock !== undefined) return;
    const isFree = (address: string): boolean =>
      !this.#servers.some((other) => other.clock !== undefined && other.address === address);
    if (!isFree(server.address) || this.#random.next() < this.#moveRate) {
      const addresses = Array.from({ length: this.#servers.length + spareAddresses }, (_, i) => addressAt(i));
      server.address = this.#pick(addresses.filter(isFree))!;
      this.#clock.after(this.#random.next() * gossipDelayMs, () => {
        server.gossipAddress = server.address;
        this.#updateAddresses();
      });
    }
    void this.#start(server);
  }

  /** Makes the leader write the addresses from gossip into the configuration. */
  #updateAddresses(): void {
    const node = this.#leader()?.node;
    for (const { ID, Address } of node?.configuration.configuration.Servers ?? []) {
      const { gossipAddress } = this.#servers.find(({ id }) => id === ID)!;
      if (gossipAddress === Address) continue;
      node!.moveServer(ID, gossipAddress).then(
        () => this.report.moves++,
        () => {},
      );
    }
  }

  #applied(server: Server, entry: LogEntry, text: string): void {
    const { node, clock } = server;
    if (node?.isLeader && entry.Term < node.term && this.#random.next() < inheritedEntryCrashRate) {
      this.#clock.after(0, () => this.#crashIf(server, clock!));
    }
    if (node?.isLeader && entry.Term < node.term && entry.Index > server.commitIndexAtElection) {
      const voters = votersOf(node.configuration.configuration);
      const outdated = this.#alive().filter(
        (other) => other.node!.lastTerm < node.term && voters.some(({ ID }) => ID === other.id),
      );
      if (outdated.length >= quorumOf(voters.length)) {
        this.#violated(`${server.id} committed entry ${entry.Index} while a quorum had no entry of term ${node.term}`);
      }
    }
    const known = this.#committed.get(entry.Index);
    if (known === undefined) {
      this.#committed.set(entry.Index, { term: entry.Term, text });
      return;
    }
    if (known.term !== entry.Term || known.text !== text) {
      this.#violated(
        `${server.id} applied "${text}" of term ${entry.Term} at ${entry.Index}, where another applied ` +
          `"${known.text}" of term ${known.term}`,
      );
    }
  }

  #alive(): readonly Server[] {
    return this.#servers.filter(({ node }) => node !== undefined);
  }

  #leader(): Server | undefined {
    const leaders = this.#alive().filter(({ node }) => node!.isLeader);
    return leaders.toSorted((a, b) => b.node!.term - a.node!.term)[0];
  }

  #pick<T>(from: readonly T[]): T | undefined {
    return from[this.#random.integer(Math.max(1, from.length))];
  }

  /** Resolves with undefined on a timeout or an error, where the outcome is unknown to the client. */
  async #withTimeout<T>(promise: Promise<T>): Promise<T | undefined> {
    return await Promise.race([
      promise.catch(() => undefined),
      sleep(this.#clock, clientTimeoutMs).then(() => undefined),
    ]);
  }

  async #client(number: number): Promise<void> {
    while (this.#chaos) {
      await sleep(this.#clock, this.#random.next() * clientPauseMs);
      const server = this.#random.next() < 0.8 ? this.#leader() : this.#pick(this.#alive());
      if (server === undefined) continue;
      const text = `c${number}-${++this.#commands}`;
      const applied = await this.#withTimeout(server.node!.propose(Buffer.from(text)));
      if (applied === undefined) continue;
      this.report.acknowledged++;
      this.#acknowledged.set(applied.index, text);
      this.#acknowledgedMax = Math.max(this.#acknowledgedMax, applied.index);
      const known = this.#committed.get(applied.index);
      if (known?.text !== text)
        this.#violated(`"${text}" was acknowledged at ${applied.index}, "${known?.text}" is there`);
    }
  }

  async #reader(): Promise<void> {
    while (this.#chaos) {
      await sleep(this.#clock, this.#random.next() * clientPauseMs);
      const node = this.#pick(this.#alive())?.node;
      if (!node?.isLeader) continue;
      const before = this.#acknowledgedMax;
      const verified = await this.#withTimeout(node.verifyLeader().then(() => node.appliedIndex));
      if (verified === undefined) continue;
      this.report.reads++;
      if (verified < before) this.#violated(`a verified read saw ${verified}, although ${before} was acknowledged`);
    }
  }

  async #faults(): Promise<void> {
    while (this.#chaos) {
      await sleep(this.#clock, this.#random.next() * faultPauseMs);
      if (this.#chaos) this.#fault();
    }
  }

  #fault(): void {
    const random = this.#random;
    if (random.next() < this.#diskFaultRate) this.#failDisks();
    const roll = random.next();
    if (roll < 0.3) {
      const victim = this.#random.next() < 0.5 ? this.#leader() : this.#pick(this.#alive());
      if (victim !== undefined) this.#crashFor(victim, random.next() * 800);
    } else if (roll < 0.35) {
      // Simulate a power failure of all servers.
      for (const server of this.#alive()) this.#crashFor(server, random.next() * 300);
    } else if (roll < 0.5) {
      this.#network.partition(new Map(this.#servers.map(({ address }) => [address, random.integer(2)])));
    } else if (roll < 0.56) {
      this.#dropOutbound(this.#pick(this.#servers)!);
    } else if (roll < 0.72) {
      this.#network.heal();
      this.#network.lossRate = random.next() < 0.5 ? random.next() * 0.3 : 0;
    } else if (roll < 0.82) {
      const node = this.#pick(this.#alive())?.node;
      node?.snapshot().then(
        () => this.report.snapshots++,
        () => {},
      );
    } else if (roll < 0.88) {
      const node = this.#leader()?.node;
      node?.transferLeadership().then(
        () => this.report.transfers++,
        () => {},
      );
    } else {
      this.#changeMembers();
    }
  }

  #crashFor(server: Server, ms: number): void {
    this.#crash(server);
    this.#clock.after(ms, () => {
      if (this.#chaos) this.#restart(server);
    });
  }

  /**
   * Injects a disk fault on the leader, on a random server or on all servers. The last case models equally sized
   * volumes that fill up at the same time.
   */
  #failDisks(): void {
    const roll = this.#random.next();
    const one = roll < 0.5 ? this.#leader() : this.#pick(this.#servers);
    const fault = this.#pick(diskFaults)!;
    for (const { disk, node } of roll > 0.85 || one === undefined ? this.#servers : [one]) {
      // The `missing` fault skips stopped servers. A server that starts without its directory would be a new server,
      // which the simulation does not model.
      if (fault === 'missing' && node === undefined) continue;
      disk.fault = fault;
      this.#clock.after(this.#random.next() * diskFaultMs, () => {
        if (this.#chaos) disk.fault = undefined;
      });
    }
  }

  #changeMembers(): void {
    const node = this.#leader()?.node;
    const server = this.#pick(this.#servers)!;
    if (node === undefined) return;
    const roll = this.#random.next();
    const { id, address } = server;
    const voters = node.configuration.configuration.Servers.filter(({ Suffrage }) => Suffrage === suffrage.voter);
    const change =
      roll < 0.45
        ? node.addVoter(id, address)
        : roll < 0.6
          ? node.addNonvoter(id, address)
          : voters.length <= 2
            ? undefined
            : roll < 0.85
              ? node.removeServer(id)
              : node.demoteVoter(id);
    change?.then(
      () => this.report.changes++,
      () => {},
    );
  }

  /** Ends all faults and waits until every server runs. */
  async #healAll(): Promise<void> {
    this.#network.heal();
    this.#network.duplicateRate = 0;
    for (const server of this.#servers) {
      server.disk.fault = undefined;
      this.#restart(server);
    }
    while (this.#alive().length < this.#servers.length) await this.#advance(clientPauseMs);
  }

  /** Replaces one voter while another is down. @returns The new voter, or undefined if there is no spare server. */
  async #replaceVoterDuringOutage(): Promise<Server | undefined> {
    await this.#healAll();
    for (let ms = 0; ms < settleMs && this.#leader() === undefined; ms += clientPauseMs)
      await this.#advance(clientPauseMs);
    const node = this.#leader()?.node;
    if (node === undefined) return undefined;
    const voterIds = votersOf(node.configuration.configuration).map(({ ID }) => ID);
    const spare = this.#servers.find(({ id }) => !voterIds.includes(id));
    const [absent, replaced] = this.#servers.filter((server) => voterIds.includes(server.id) && server.node !== node);
    if (spare === undefined || absent === undefined || replaced === undefined) return undefined;
    this.#crash(absent);
    node
      .addVoter(spare.id, spare.address)
      .then(() => node.removeServer(replaced.id))
      .catch(() => {});
    await this.#advance(replacementMs);
    return spare;
  }

  /**
   * Keeps only a bare majority of the latest configuration running, and expects it to commit. The logs are as the faults
   * left them, so some of these servers may not know each other as voters.
   * @param preferred the server to keep running if no other has a newer log.
   */
  async #checkElection(preferred?: Server): Promise<void> {
    for (const server of this.#servers) this.#crash(server);
    await this.#healAll();
    const [newest, ...others] = this.#servers.toSorted(
      (a, b) =>
        b.node!.lastTerm - a.node!.lastTerm ||
        b.node!.lastIndex - a.node!.lastIndex ||
        Number(b === preferred) - Number(a === preferred),
    );
    const voterIds = votersOf(newest!.node!.configuration.configuration).map(({ ID }) => ID);
    // A configuration that only non-voters have is not in effect.
    if (!voterIds.includes(newest!.id)) return;
    // The majority consists of the server with the newest log and the voters with the oldest logs.
    const voters = [newest!, ...others.toReversed()].filter(({ id }) => voterIds.includes(id));
    const running = voters.slice(0, quorumOf(voters.length));
    for (const server of this.#servers) if (!running.includes(server)) this.#crash(server);
    const before = Math.max(...running.map(({ node }) => node!.commitIndex));
    const term = Math.max(...running.map(({ node }) => node!.lastTerm));
    const hasElected = (): boolean => running.some(({ node }) => node!.commitIndex > before && node!.lastTerm > term);
    for (let ms = 0; ms < settleMs && !hasElected(); ms += clientPauseMs) await this.#advance(clientPauseMs);
    if (!hasElected())
      this.#violated(`a majority of the latest configuration has no leader: ${this.#describeServers()}`);
  }

  /** Fails as many servers as the quorum allows, starting with the leader, and expects the others to commit. */
  async #checkMinorityOutage(): Promise<void> {
    const failed = new Map<Server, DiskFault | 'down'>();
    const first = this.#leader() ?? this.#pick(this.#servers)!;
    for (const server of new Set([first, ...this.#servers])) {
      if (this.#hasQuorumWithout([...failed.keys(), server])) failed.set(server, this.#pick([...diskFaults, 'down'])!);
    }
    for (const [server, fault] of failed) {
      if (fault === 'down') this.#crash(server);
      else server.disk.fault = fault;
    }
    const deadlineMs = this.#clock.monotonicMs() + settleMs;
    const outcome = { isCommitted: false };
    while (!outcome.isCommitted && this.#clock.monotonicMs() < deadlineMs) {
      const leader = this.#leader();
      leader?.node!.barrier().then(
        // A commit by a leader with a disk fault does not count, unless the fault is a missing directory. In that case
        // the leader does not notice the fault at once, and its writes to open files are still durable.
        () => (outcome.isCommitted ||= !failed.has(leader) || failed.get(leader) === 'missing'),
        () => {},
      );
      await this.#advance(2 * clientPauseMs);
    }
    if (outcome.isCommitted) this.report.minorityOutages += Math.min(1, failed.size);
    // The lack of a commit is a violation only if the healthy servers still form a quorum. A membership change that was
    // already in progress may have left them without one.
    else if (this.#hasQuorumWithout([...failed.keys()])) {
      this.#violated(`a healthy majority does not commit: ${this.#describeServers()}`);
    }
  }

  /**
   * Returns whether a quorum remains without the failed servers. Servers can have different Raft configurations, so
   * only servers that vote in all of them count.
   */
  #hasQuorumWithout(failed: readonly Server[]): boolean {
    const voterSets = this.#alive()
      .map(({ node }) => votersOf(node!.configuration.configuration).map(({ ID }) => ID))
      .filter(({ length }) => length > 0);
    const healthy = this.#servers.filter(
      (server) => !failed.includes(server) && voterSets.every((voters) => voters.includes(server.id)),
    );
    return voterSets.every(({ length }) => healthy.length >= quorumOf(length));
  }

  #describeServers(): string {
    const describe = ({ id, node, disk }: Server): string =>
      `${id} ${node?.role ?? 'down'} term ${node?.term} last ${node?.lastIndex} applied ${node?.appliedIndex} ` +
      `disk ${disk.fault ?? 'healthy'} ${node?.stats()['latest_configuration']}`;
    return this.#servers.map(describe).join(', ');
  }

  async #settle(): Promise<void> {
    const deadlineMs = this.#clock.monotonicMs() + settleMs;
    while (!(await this.#agree())) {
      if (this.#clock.monotonicMs() > deadlineMs) {
        this.#violated(`the healed cluster does not converge: ${this.#describeServers()}`);
      }
      await this.#advance(clientPauseMs);
    }
    this.#compareStates();
    await this.#compareLogs();
    if (this.#violation !== undefined) throw this.#violation;
  }

  /** Returns true if there is a leader and every member has applied all of its entries. */
  async #agree(): Promise<boolean> {
    const leader = this.#leader()?.node;
    if (leader === undefined) return false;
    let index: number | undefined;
    void leader.barrier().then(
      (at) => (index = at),
      () => {},
    );
    const hasConverged = (): boolean =>
      index !== undefined &&
      this.#leader()?.node === leader &&
      this.#members().every(({ node }) => node!.appliedIndex >= index!);
    for (let ms = 0; ms < 1000 && !hasConverged(); ms += clientPauseMs) await this.#advance(clientPauseMs);
    return hasConverged();
  }

  #members(): readonly Server[] {
    const members = new Set(this.#leader()!.node!.configuration.configuration.Servers.map(({ ID }) => ID));
    return this.#servers.filter(({ id }) => members.has(id));
  }

  #compareStates(): void {
    const [first, ...others] = this.#members();
    const state = first!.machine!.history;
    for (const { id, machine } of others) {
      if (machine!.history.join() !== state.join()) {
        this.#violated(
          `the states of ${first!.id} and ${id} differ: ${state.length} and ${machine!.history.length} commands`,
        );
      }
    }
    const seen = new Set(state);
    if (seen.size !== state.length) this.#violated('a command was applied twice');
    for (const [index, text] of this.#acknowledged) {
      if (!seen.has(text)) this.#violated(`the acknowledged command "${text}" at ${index} is lost`);
    }
  }

  /** Checks log matching: two logs with an entry of the same index and term are identical up to that entry. */
  async #compareLogs(): Promise<void> {
    const logs: { readonly id: string; readonly entries: ReadonlyMap<number, LogEntry> }[] = [];
    for (const { id, log } of this.#alive()) {
      const entries = new Map<number, LogEntry>();
      const reading = (async () => {
        for (let index = log!.firstIndex; index > 0 && index <= log!.lastIndex;) {
          const read = await log!.read(index, log!.lastIndex, 1 << 20);
          for (const entry of read) entries.set(entry.Index, entry);
          index += read.length;
        }
      })();
      await reading;
      logs.push({ id, entries });
    }
    for (const a of logs) {
      for (const b of logs) {
        if (a.id >= b.id) continue;
        let agreed = false;
        for (const [index, entry] of [...a.entries].toReversed()) {
          const other = b.entries.get(index);
          if (other === undefined) continue;
          const same = other.Term === entry.Term && textOf(other) === textOf(entry) && other.Type === entry.Type;
          agreed ||= same;
          if (agreed && !same) this.#violated(`the logs of ${a.id} and ${b.id} match after ${index}, but not at it`);
          if (other.Term === entry.Term && !same) this.#violated(`entry ${index} differs in ${a.id} and ${b.id}`);
        }
      }
    }
  }
}

function addressAt(number: number): string {
  return `10.0.0.${number}:8300`;
}

function textOf(entry: LogEntry): string {
  return entry.Type === logTypes.command ? Buffer.from(entry.Data ?? []).toString() : `type ${entry.Type}`;
}

/** Wraps a log so that appends resolve before they are durable, which simulates a missing fsync. */
function withoutSync(log: LogStore): LogStore {
  return {
    get firstIndex() {
      return log.firstIndex;
    },
    get lastIndex() {
      return log.lastIndex;
    },
    append: async (entries) => void log.append(entries),
    truncateFrom: (index) => log.truncateFrom(index),
    compactThrough: (index) => log.compactThrough(index),
    reset: (index) => log.reset(index),
    read: (from, through, bytesMax) => log.read(from, through, bytesMax),
    checkFiles: () => log.checkFiles(),
    get isDamaged() {
      return log.isDamaged;
    },
    reached: log.reached,
    rewriteFrom: (index) => log.rewriteFrom(index),
    assertNotReplaced: () => log.assertNotReplaced(),
    preserveFiles: () => log.preserveFiles(),
    expectSnapshot: (index) => log.expectSnapshot(index),
    wasSupersededBy: (index) => log.wasSupersededBy(index),
    keptFiles: log.keptFiles,
    close: () => log.close(),
  };
}

/** Wraps a transport so that requests omit the recipient's ID. Servers are then identified only by their address. */
function withoutRecipient(transport: RaftTransport): RaftTransport {
  return {
    ...transport,
    call: (to, { rpc, request }, body) =>
      transport.call(to, { rpc, request: { ...request, RecipientID: undefined } } as RaftRequest, body),
  };
}

/** Stops the requests and responses of a crashed server, whose code would otherwise keep reacting to responses. */
function untilCrash(transport: RaftTransport, clock: ServerClock): RaftTransport {
  return {
    ...transport,
    call: async (to, request, body) => {
      const never = new Promise<never>(() => {});
      if (clock.dead) return never;
      const response = transport.call(to, request, body);
      await response.catch(() => undefined);
      return clock.dead ? never : response;
    },
  };
}

/** A drifting clock whose timers stop when its server crashes. */
class ServerClock implements Clock {
  dead = false;
  readonly #clock: Clock;
  readonly #rate: number;

  constructor(clock: Clock, rate: number) {
    this.#clock = clock;
    this.#rate = rate;
  }

  monotonicMs(): number {
    return this.#clock.monotonicMs() * this.#rate;
  }

  wallMs(): number {
    return Math.floor(this.#clock.wallMs());
  }

  after(ms: number, callback: () => void): Timer {
    return this.#clock.after(ms / this.#rate, () => {
      if (!this.dead) callback();
    });
  }
}

/** A state machine whose state is the list of all applied commands. */
class HistoryMachine implements StateMachine {
  history: readonly string[] = [];
  onRestore: () => void = () => {};
  readonly #onApply: (entry: LogEntry, text: string) => void;

  constructor(onApply: (entry: LogEntry, text: string) => void) {
    this.#onApply = onApply;
  }

  apply(entry: LogEntry): unknown {
    const text = textOf(entry);
    this.#onApply(entry, text);
    this.history = [...this.history, text];
    return this.history.length;
  }

  snapshot(): AsyncIterable<Uint8Array> {
    const text = JSON.stringify(this.history);
    return (async function* chunks(): AsyncGenerator<Uint8Array> {
      yield Buffer.from(text);
    })();
  }

  async restore(chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const all: Uint8Array[] = [];
    for await (const chunk of chunks) all.push(chunk);
    this.history = JSON.parse(Buffer.concat(all).toString()) as string[];
    this.onRestore();
  }
}
