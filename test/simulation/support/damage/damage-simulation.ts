/**
 * Damages the files of whole servers while clients write and read. Each round may leave servers behind, damages stopped
 * or running ones, may lose one for good, and restarts them in a random order. An operator then follows their advice.
 * Before or after that, the operator may put back files or unpack an archive of this round or an earlier one.
 */
import { sleep } from '../../../../src/base/interfaces/index.ts';
import { byteStringFromUtf8 } from '../../../../src/base/lib/index.ts';
import { quorumOf } from '../../../../src/cluster/raft/index.ts';
import { SeededRandom } from '../../../helpers/sim/seeded-random.ts';
import { Copies } from './copies.ts';
import {
  commitPath,
  type Damage,
  damages,
  firstIndexOf,
  groupFiles,
  isSegment,
  useFormerCommitRecord,
} from './files.ts';
import { type Host, Hosts, stops } from './hosts.ts';
import { Operator } from './operator.ts';
import { keyPrefix } from './oracle.ts';

const clusterSizes = [1, 3, 3, 5];
const rounds = 3;
const writers = 2;
/** The longest pause of a writer between the faults, and while the cluster recovers from them, in ms. */
const writePauseMs = { busy: 100, quiet: 3_000 };
const readPauseMs = 800;
/** A client stops waiting for a response after this time, in ms, because its server may have been killed. */
const clientTimeoutMs = 1_000;
/** The longest time between two restarts, in ms. It allows the servers that already run to hold elections. */
const restartPauseMs = 6_000;
/** The time within which a running server must have repaired a log that was emptied, in ms. */
const repairMs = 6_000;
/** A start or a repair takes up to about this long on the simulated disk, in ms. */
const diskWorkMs = 25;

export class DamageSimulation {
  readonly #random: SeededRandom;
  readonly #hosts: Hosts;
  readonly #operator: Operator;
  readonly #copies: Copies;
  #writePauseMs = writePauseMs.busy;

  constructor(seed: number) {
    this.#random = new SeededRandom(seed).fork();
    this.#hosts = new Hosts(seed, clusterSizes[seed % clusterSizes.length]!, this.#random.fork());
    this.#copies = new Copies(this.#hosts, this.#random.fork());
    this.#operator = new Operator(this.#hosts, this.#copies, this.#random.fork());
  }

  /**
   * @returns How often each kind of event has occurred.
   * @throws Error with the seed and the history after a violation.
   */
  async run(): Promise<ReadonlyMap<string, number>> {
    const hosts = this.#hosts;
    await this.#operator.restoreHealth();
    for (let i = 0; i < writers; i++) void this.#write(this.#random.fork());
    void this.#read(this.#random.fork());
    for (let round = 0; round < rounds; round++) {
      if (this.#random.chance(0.4)) await this.#copies.takeArchive(this.#random.pick(hosts.all));
      await this.#writeForAWhile();
      if (this.#random.chance(0.3)) await this.#operator.takeBackup(this.#random.pick(hosts.running));
      const upToDate = await this.#leaveServersBehind();
      const roll = this.#random.next();
      let startsLast: readonly Host[] = [];
      if (roll < 0.3) startsLast = await this.#damageEndOfLog(upToDate);
      else if (roll < 0.55) await this.#damageStoppedServers();
      else if (roll < 0.75) await this.#damageRunningServers();
      else await this.#cleanUpLogFiles();
      if (hosts.all.length > 1 && this.#random.chance(0.2)) await this.#loseServer();
      await this.#restart(hosts.all.filter((host) => !startsLast.includes(host)));
      if (startsLast.length > 0) await hosts.wait(restartPauseMs, () => hosts.leader !== undefined);
      await this.#restart(startsLast);
      if (this.#random.chance(0.2)) await this.#copies.returnFiles();
      await this.#settle();
      if (this.#random.chance(0.35)) await this.#returnFilesLater();
    }
    // Whatever has ended a loss or repaired a file must survive a power cut.
    for (const host of hosts.all) await hosts.stop(host, 'power cut');
    await this.#settle();
    return new Map([...hosts.counts, ...Object.entries(hosts.oracle.counts)]);
  }

  #shuffle(hosts: readonly Host[]): Host[] {
    const left = [...hosts];
    return hosts.map(() => left.splice(this.#random.integer(left.length), 1)[0]!);
  }

  /** Returns at least one of the hosts, and most often just one. */
  #pickSome(hosts: readonly Host[]): readonly Host[] {
    return this.#shuffle(hosts).slice(0, this.#random.chance(0.5) ? 1 : 1 + this.#random.integer(hosts.length));
  }

  async #writeForAWhile(writesMax = 45): Promise<void> {
    const { oracle } = this.#hosts;
    const wanted = oracle.acknowledgedCount + 5 + this.#random.integer(writesMax - 5);
    this.#writePauseMs = writePauseMs.busy;
    await this.#hosts.wait(10_000, () => oracle.acknowledgedCount >= wanted);
  }

  /** Stops or isolates a minority, so that it lacks the next writes. @returns The other servers. */
  async #leaveServersBehind(): Promise<readonly Host[]> {
    const hosts = this.#hosts;
    const { length } = hosts.all;
    if (length === 1 || this.#random.chance(0.25)) return hosts.all;
    const minority = this.#shuffle(hosts.all).slice(quorumOf(length));
    for (const host of minority) {
      if (this.#random.chance(0.5)) {
        await hosts.stop(host, this.#random.pick(stops));
        continue;
      }
      hosts.note(`${host.machine.name} is isolated`);
      for (const other of hosts.all) if (other !== host) hosts.cluster.cut(host.machine.address, other.machine.address);
    }
    // After few writes, no snapshot covers the difference between the servers yet.
    await this.#writeForAWhile(this.#random.pick([8, 45]));
    return hosts.all.filter((host) => !minority.includes(host));
  }

  /**
   * Removes the latest writes from some of the servers that have them, which lets the lagging servers win an election if
   * the damage goes unnoticed. @returns The servers that still have them.
   */
  async #damageEndOfLog(upToDate: readonly Host[]): Promise<readonly Host[]> {
    const hosts = this.#hosts;
    for (const host of this.#shuffle(hosts.all)) await hosts.stop(host, this.#random.pick(stops));
    const laggingIndex = Math.min(...hosts.all.map(({ lastIndex }) => lastIndex));
    const damaged = this.#pickSome(upToDate);
    for (const host of damaged) {
      const segments = host.machine.disk.files().filter(isSegment);
      const kept = segments.filter((path) => firstIndexOf(path) <= laggingIndex).length - 1;
      const [first, ...later] = segments.slice(
        this.#random.chance(0.7) ? Math.max(0, kept) : -1 - this.#random.integer(4),
      );
      hosts.damage(host, first!, this.#random.pick(['cut', 'empty', 'missing']));
      for (const path of later) hosts.damage(host, path, this.#random.pick(['empty', 'missing']));
      // The names of the files are then the only proof, and they do not include a term.
      if (this.#random.chance(0.3) && host.machine.disk.files().includes(commitPath)) {
        hosts.damage(host, commitPath, this.#random.pick(damages));
      }
    }
    return upToDate.filter((host) => !damaged.includes(host));
  }

  async #damageStoppedServers(): Promise<void> {
    const hosts = this.#hosts;
    const stopped = this.#random.chance(0.7) ? this.#shuffle(hosts.all) : this.#pickSome(hosts.all);
    for (const host of stopped) await hosts.stop(host, this.#random.pick(stops));
    for (const host of this.#pickSome(stopped)) {
      // That record lists no voters. After a recovery, the snapshot lists too few, and the manual states that limit.
      if (this.#random.chance(0.15) && !hosts.counts.has('recover with peers.json'))
        useFormerCommitRecord(host.machine.disk);
      this.#damage(host);
    }
  }

  async #damageRunningServers(): Promise<void> {
    const hosts = this.#hosts;
    for (const host of this.#pickSome(hosts.running)) this.#damage(host);
    await hosts.wait(this.#random.next() * repairMs);
    for (const host of hosts.running) if (this.#random.chance(0.6)) await hosts.stop(host, this.#random.pick(stops));
  }

  /** Empties or deletes the files named `*.log` on all hosts at once, as a scheduled job does. */
  async #cleanUpLogFiles(): Promise<void> {
    const hosts = this.#hosts;
    const damage = this.#random.chance(0.7) ? 'empty' : 'missing';
    const repairable = hosts.running.filter(({ isIntact }) => isIntact);
    // Many writes would soon replace the damaged files with a regular snapshot.
    if (this.#random.chance(0.5)) this.#writePauseMs = writePauseMs.quiet;
    // The usual reason for a clean-up is a full disk, which may stay full for a moment.
    const fullHosts = this.#random.chance(0.25) ? this.#pickSome(hosts.running) : [];
    const fullMs = fullHosts.length === 0 ? 0 : repairMs;
    for (const { machine } of fullHosts) {
      hosts.note(`the disk of ${machine.name} is full`);
      machine.disk.fault = 'full';
    }
    await hosts.wait(this.#random.next() * fullMs);
    for (const host of hosts.all) this.#damageSegments(host, damage);
    await hosts.wait(this.#random.next() * fullMs);
    for (const { machine } of fullHosts) machine.disk.fault = undefined;
    if (this.#random.chance(0.5)) {
      hosts.count('completed repair');
      await hosts.wait(repairMs);
      for (const host of repairable) {
        if (host.machine.process === undefined) hosts.fail(`${host.machine.name} has exited after the clean-up`);
        else hosts.expectIntact(host);
      }
    } else {
      hosts.count('interrupted repair');
      const isRepairing = ({ machine }: Host): boolean => machine.disk.files().some((path) => path.includes('.tmp'));
      await hosts.wait(repairMs, () => hosts.running.some(isRepairing), 2);
      await hosts.wait(this.#random.next() * diskWorkMs);
    }
    for (const host of hosts.running) await hosts.stop(host, this.#random.pick(stops));
  }

  #damage(host: Host): void {
    if (this.#random.chance(0.15)) return this.#damageSegments(host, this.#random.pick(['empty', 'missing']));
    do {
      const groups = groupFiles(host.machine.disk);
      if (groups.size === 0) return;
      // The record of a loss exists only briefly, so it is preferred.
      const kind = groups.has('loss') && this.#random.chance(0.4) ? 'loss' : this.#random.pick([...groups.keys()]);
      const damage = this.#random.pick(damages);
      this.#hosts.count(`${kind}: ${damage}`);
      this.#hosts.damage(host, this.#random.pick(groups.get(kind)!), damage);
    } while (this.#random.chance(0.4));
  }

  #damageSegments(host: Host, damage: Damage): void {
    for (const path of host.machine.disk.files().filter(isSegment)) this.#hosts.damage(host, path, damage);
  }

  async #returnFilesLater(): Promise<void> {
    await this.#writeForAWhile(this.#random.pick([8, 45]));
    if (this.#random.chance(0.3)) await this.#operator.takeBackup(this.#random.pick(this.#hosts.running));
    if (this.#random.chance(0.7)) this.#writePauseMs = writePauseMs.quiet;
    await this.#copies.returnFiles();
    this.#writePauseMs = writePauseMs.quiet;
    await this.#settle();
  }

  async #loseServer(): Promise<void> {
    const hosts = this.#hosts;
    const host = this.#random.pick(hosts.all);
    await hosts.stop(host, 'power cut');
    hosts.note(`${host.machine.name} is gone for good`);
    host.isGone = true;
    hosts.oracle.recordDamage(host.machine.name);
  }

  /** Starts the stopped ones among these servers in a random order. */
  async #restart(servers: readonly Host[]): Promise<void> {
    const hosts = this.#hosts;
    this.#writePauseMs = writePauseMs.quiet;
    hosts.cluster.heal();
    for (const host of this.#shuffle(servers.filter(({ machine }) => machine.process === undefined))) {
      if (this.#random.chance(0.2)) await hosts.interruptStart(host, this.#random.next() * diskWorkMs);
      await hosts.start(host);
      if (this.#random.chance(0.6)) await hosts.wait(this.#random.next() * restartPauseMs);
      if (host.machine.process === undefined || !this.#random.chance(0.25)) continue;
      // A server that is still recovering stops again, and the files that it has just written may be damaged.
      await hosts.stop(host, this.#random.pick(stops));
      if (this.#random.chance(0.5)) this.#damage(host);
      await hosts.start(host);
    }
  }

  /** Lets the operator restore the cluster's health, and checks the state of every server. */
  async #settle(): Promise<void> {
    const hosts = this.#hosts;
    const { oracle } = hosts;
    for (let isChecked = false; !isChecked;) {
      await this.#operator.restoreHealth();
      const acknowledged = oracle.acknowledgedCount;
      const barrier = hosts.leader!.machine.process!.node.barrier();
      const index = await hosts.cluster.within(barrier.catch(() => Number.POSITIVE_INFINITY));
      const hasApplied = ({ machine }: Host): boolean => (machine.process?.node.appliedIndex ?? 0) >= index;
      await hosts.wait(restartPauseMs, () => hosts.all.every(hasApplied));
      isChecked = hosts.all.every(hasApplied);
      if (!isChecked) continue;
      for (const host of hosts.all) oracle.checkRead(host.machine.name, hosts.listKeys(host), acknowledged);
    }
    this.#copies.checkReturnedWrites();
    oracle.endRound();
    for (const host of hosts.all) if (hosts.hasRecovered(host)) hosts.expectIntact(host);
    hosts.note('the cluster is healthy');
    await hosts.wait(0);
  }

  async #write(random: SeededRandom): Promise<void> {
    const { cluster, oracle } = this.#hosts;
    for (;;) {
      await sleep(cluster.clock, random.next() * this.#writePauseMs);
      const server = cluster.leader?.process!.server;
      if (server === undefined) continue;
      const write = oracle.createWrite();
      const DirEnt = { Key: byteStringFromUtf8(write.key), Value: Buffer.from(write.value) };
      const writing = server.caller.call('KVS.Apply', { Datacenter: 'dc1', Op: 'set', DirEnt }).then(
        () => oracle.acknowledge(write),
        () => undefined,
      );
      await Promise.race([writing, sleep(cluster.clock, clientTimeoutMs)]);
    }
  }

  async #read(random: SeededRandom): Promise<void> {
    const { cluster, oracle } = this.#hosts;
    for (;;) {
      await sleep(cluster.clock, random.next() * readPauseMs);
      if (cluster.alive.length === 0) continue;
      const { name, process } = random.pick(cluster.alive);
      const isStale = random.next() < 0.5;
      const acknowledged = isStale ? 0 : oracle.acknowledgedCount;
      const request = { Key: byteStringFromUtf8(keyPrefix), AllowStale: isStale, RequireConsistent: !isStale };
      process!.server.caller.call('KVS.List', { Datacenter: 'dc1', ...request }).then(
        ({ Entries }) => oracle.checkRead(name, Entries ?? [], acknowledged),
        () => undefined,
      );
    }
  }
}
