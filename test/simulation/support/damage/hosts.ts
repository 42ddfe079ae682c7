/** Starts, stops and damages the servers of a simulated cluster, and tells the oracle what happens to their files. */
import { dirname } from 'node:path/posix';
import { isDeepStrictEqual } from 'node:util';
import type { Clock, Disk, FileStore, ProblemReport } from '../../../../src/base/interfaces/index.ts';
import { resolveNodeId } from '../../../../src/agent/startup/node-id.ts';
import { byteStringFromUtf8, messageOf, nsPerMs } from '../../../../src/base/lib/index.ts';
import { autopilotDefaults, type DirEntry } from '../../../../src/base/model/index.ts';
import { recoverFromPeersFile } from '../../../../src/cluster/raft/index.ts';
import { type LogPosition, logStart } from '../../../../src/cluster/raft/log-entry.ts';
import { RaftProblems } from '../../../../src/cluster/server/index.ts';
import { ReplicatedState, StateStore } from '../../../../src/cluster/state/index.ts';
import { silentLogger } from '../../../helpers/logger.ts';
import type { SeededRandom } from '../../../helpers/sim/seeded-random.ts';
import { type Machine, ServerCluster, timing } from '../server-cluster.ts';
import { type Damage, damageFile, findCommitProof, findSyncedProofs, isSegment } from './files.ts';
import { keyPrefix, Oracle } from './oracle.ts';

export const stops = ['clean stop', 'kill', 'power cut'] as const;
export type Stop = (typeof stops)[number];

/** Each run picks one of these numbers of entries between two snapshots. With the last, it takes none by itself. */
const snapshotThresholds = [10, 25, 60, 100_000];
/** Each run picks one of these sizes of the log's cache, in bytes. A repair cannot rely on the first. */
const cacheSizes = [512, 4 * 1024 * 1024];
/** The number of events that the message of a violation shows. */
const eventsShownMax = 120;

/** The contents of files, by path. */
export type Files = ReadonlyMap<string, Buffer>;

export interface Host {
  readonly machine: Machine;
  /** Whether no file of this data directory has ever been damaged. */
  isPristine: boolean;
  /** Whether its files have no damage, or only damage that the running server must have repaired. */
  isIntact: boolean;
  /** The files with damage that a successful start need not have noticed. */
  readonly damagedPaths: Set<string>;
  hasStartedSinceDamage: boolean;
  /** Whether the host is lost for good. It is replaced only on advice. */
  isGone: boolean;
  /** The error with which its last start failed. */
  refusal: string | undefined;
  /** The node IDs that this data directory has had. */
  readonly ids: Set<string>;
  /** The highest index that its files had to prove when it last stopped. */
  lastIndex: number;
  /** The highest index that its log has ever reached. */
  highestIndex: number;
  /** Its term when it last stopped. */
  lastTerm: number;
  /** An earlier copy of this data directory. */
  archive: Files | undefined;
  /** The log files that were intact when they were emptied or removed, as a rotation keeps them. */
  readonly removedFiles: Map<string, Buffer>;
  /** The acknowledged keys in the files that were put back since the last damage, with the path of each. */
  readonly returnedKeys: Map<string, string>;
}

export class Hosts {
  readonly cluster: ServerCluster;
  readonly all: readonly Host[];
  readonly oracle = new Oracle((what) => this.fail(what));
  /** How often each kind of event has occurred. */
  readonly counts = new Map<string, number>();
  readonly #seed: number;
  readonly #random: SeededRandom;
  readonly #events: string[] = [];
  #violation: Error | undefined;

  constructor(seed: number, size: number, random: SeededRandom) {
    this.#seed = seed;
    this.#random = random;
    const snapshotThreshold = random.pick(snapshotThresholds);
    this.cluster = new ServerCluster({
      seed,
      expect: size,
      encodesCalls: false,
      damagesFiles: true,
      // An idle leader sends fewer requests than by default, which saves CPU time.
      timing: { ...timing, commitTimeoutMs: 120, snapshotIntervalMs: 500, snapshotThreshold, trailingLogs: 15 },
      cacheBytes: random.pick(cacheSizes),
      server: { autopilot: { ...autopilotDefaults, LastContactThreshold: 1000 * nsPerMs, ServerStabilizationTime: 0 } },
      prepareStart: (machine, disk, clock) => this.#prepareStart(machine, disk, clock),
    });
    this.all = Array.from({ length: size }, () => ({ machine: this.cluster.machine(), ...newDirectory() }));
    this.cluster.onApplied = (_, entry, machine) =>
      this.oracle.recordApplied(entry, this.#hostOf(machine).isIntact ? machine.name : undefined, this.nowMs);
    this.cluster.onFailure = (machine, error) => this.cluster.clock.after(0, () => this.#exit(machine, error));
    this.note(`${size} servers, a snapshot every ${snapshotThreshold} entries`);
  }

  get nowMs(): number {
    return this.cluster.clock.monotonicMs();
  }

  get running(): readonly Host[] {
    return this.all.filter(({ machine }) => machine.process !== undefined);
  }

  get leader(): Host | undefined {
    const { leader } = this.cluster;
    return leader && this.#hostOf(leader);
  }

  /** Adds an event to the history that a violation shows. */
  note(event: string): void {
    this.#events.push(`${(this.nowMs / 1000).toFixed(3)} ${event}`);
  }

  count(kind: string): void {
    this.counts.set(kind, (this.counts.get(kind) ?? 0) + 1);
  }

  fail(what: string): void {
    this.note('violation');
    const lines = [...this.#events.slice(-eventsShownMax), ...this.all.map((host) => this.#describe(host))];
    this.#violation ??= new Error(`seed ${this.#seed}: ${what}\n${lines.join('\n')}`);
  }

  /** Advances the time by `ms`, or until `isDone`. @throws Error after a violation. */
  async wait(ms: number, isDone = (): boolean => false, stepMs = 100): Promise<void> {
    for (let leftMs = ms; ; leftMs -= stepMs) {
      this.#collectReports();
      if (this.#violation !== undefined) throw this.#violation;
      if (leftMs <= 0 || isDone()) return;
      await this.cluster.clock.advance(Math.min(stepMs, leftMs));
    }
  }

  /** Starts a stopped server, or records why it refuses to start. */
  async start(host: Host): Promise<void> {
    const { machine } = host;
    if (machine.process !== undefined || host.isGone) return;
    const committed = findCommitProof(machine.disk);
    this.#recordProofs(host, [...(await findSyncedProofs(machine.disk)), ...committed]);
    const filesBefore = readRaftFiles(machine);
    try {
      host.refusal = undefined;
      await this.cluster.join(machine);
    } catch (error) {
      host.refusal = messageOf(error);
      this.note(`${machine.name} refuses to start: ${host.refusal}`);
      if (host.isIntact) this.fail(`${machine.name} refuses to start with intact files`);
      // A recovery with peers.json notices only after the repair of the log that no state is left.
      const mayChangeFiles = host.refusal.includes('no state to recover');
      if (!mayChangeFiles && !isDeepStrictEqual(readRaftFiles(machine), filesBefore)) {
        this.fail(`${machine.name} has changed files although it refuses to start`);
      }
      return;
    }
    host.hasStartedSinceDamage = true;
    this.#excuseUncommittedReturns(host, committed);
    this.#reportProblems(machine);
    this.note(`started ${this.#describePosition(host)}`);
  }

  /** Cuts the power while a stopped server reads and repairs its files. */
  async interruptStart(host: Host, afterMs: number): Promise<void> {
    if (host.machine.process !== undefined || host.isGone) return;
    const { disk } = host.machine;
    const proofs = await findSyncedProofs(disk);
    const recorded = findCommitProof(disk);
    this.note(`power cut ${afterMs.toFixed(1)} ms into the start of ${host.machine.name}`);
    await this.cluster.interruptStart(host.machine, afterMs);
    // The power cut may have moved the commit record back before the server could act on it.
    const [remaining = logStart] = findCommitProof(disk);
    const lower = recorded.map((position) => (position.index < remaining.index ? position : remaining));
    this.#recordProofs(host, [...proofs, ...lower]);
  }

  async stop(host: Host, how: Stop): Promise<void> {
    const { machine } = host;
    if (machine.process === undefined) return;
    if (how === 'clean stop') await this.cluster.within(machine.process.node.close());
    this.#end(host, how);
  }

  damage(host: Host, path: string, damage: Damage): void {
    const { name, disk } = host.machine;
    this.note(`${name} ${path}: ${damage}`);
    const isRotated = isSegment(path) && (damage === 'empty' || damage === 'missing') && !host.damagedPaths.has(path);
    if (isRotated) host.removedFiles.set(path, disk.readFile(path));
    damageFile(disk, path, damage, this.#random);
    this.recordChange(host, path);
  }

  /** Records that another program has changed a file. */
  recordChange(host: Host, path: string): void {
    host.returnedKeys.clear();
    host.isPristine = false;
    host.isIntact = false;
    host.hasStartedSinceDamage = false;
    host.damagedPaths.add(path);
    // This file may have been the only proof of the entries that an earlier damage has removed.
    if (path === 'raft/loss') this.oracle.recordDamagedStart(host.highestIndex, []);
    this.oracle.recordDamage(host.machine.name);
  }

  /** Records that a running server must have intact files by now. */
  expectIntact(host: Host): void {
    host.isIntact = true;
    host.damagedPaths.clear();
    this.oracle.recordCopy(host.machine.name, this.listKeys(host), this.nowMs);
  }

  /** Returns whether a server that has caught up has no damage left. A start replaces or ignores its other files. */
  hasRecovered({ isIntact, hasStartedSinceDamage, damagedPaths, machine }: Host): boolean {
    const files = machine.disk.files();
    const remains = (path: string): boolean =>
      isSegment(path)
        ? files.includes(path)
        : path.includes('/snapshots/') && files.some((file) => dirname(file) === dirname(path));
    const hasSnapshot = files.some((path) => path.endsWith('state.bin'));
    return isIntact || (hasStartedSinceDamage && hasSnapshot && ![...damagedPaths].some(remains));
  }

  /** Gives a stopped server an empty data directory. */
  emptyDirectory(host: Host): void {
    const { name, disk } = host.machine;
    for (const path of ['raft', 'node-id']) disk.remove(path);
    Object.assign(host, newDirectory());
    this.oracle.recordDamage(name);
  }

  listKeys({ machine }: Host): readonly DirEntry[] {
    return machine.process!.store.kvList(byteStringFromUtf8(keyPrefix)).result ?? [];
  }

  problemsOf({ machine }: Host): readonly ProblemReport[] {
    return machine.process?.problems.current ?? [];
  }

  async #prepareStart(machine: Machine, disk: Disk, clock: Clock): Promise<void> {
    const files: Pick<FileStore, 'read' | 'write'> = {
      read: async (path) => (machine.disk.files().includes(path) ? machine.disk.readFile(path).toString() : undefined),
      write: async (path, text) => machine.disk.writeFile(path, Buffer.from(text)),
    };
    const id = await resolveNodeId('', files as FileStore, this.#random);
    machine.id = id;
    this.#hostOf(machine).ids.add(id);
    const createStateMachine = (): ReplicatedState => new ReplicatedState(new StateStore());
    const address = `${machine.address}:8300`;
    await recoverFromPeersFile({
      disk,
      directory: 'raft',
      id,
      address,
      createStateMachine,
      clock,
      logger: silentLogger,
    });
  }

  #reportProblems({ id, expect, process }: Machine): void {
    new RaftProblems({
      ...process!,
      nodeId: id,
      dataDir: '/data',
      userId: 8500,
      bootstrapExpect: expect,
      electionTimeoutMs: timing.electionTimeoutMs,
      describeError: messageOf,
    }).start();
  }

  /**
   * If no file shows a loss or a later term, returned entries after the commit record look like those that a former leader
   * has not committed. A leader replaces such entries after every crash, so the server cannot keep them.
   */
  #excuseUncommittedReturns({ machine, returnedKeys }: Host, [committed = logStart]: readonly LogPosition[]): void {
    if (this.all.length === 1 || machine.disk.files().includes('raft/loss')) return;
    for (const key of returnedKeys.keys()) if (this.oracle.isUnproven(key, committed)) returnedKeys.delete(key);
  }

  /** Tells the oracle what a starting server can know. Later starts must remember it, whatever they do to the files. */
  #recordProofs(host: Host, proofs: readonly LogPosition[]): void {
    if (!host.isIntact) this.oracle.recordDamagedStart(host.lastIndex, proofs);
    host.lastIndex = 0;
  }

  #end(host: Host, how: Stop): void {
    const { machine } = host;
    if (machine.process === undefined) return;
    this.note(`${how} of ${this.#describePosition(host)}`);
    host.lastIndex = machine.process.node.lastIndex;
    host.lastTerm = machine.process.node.term;
    // The repair of a running server may have removed entries.
    const missingIndex = machine.process.node.health.loss?.missing?.through ?? 0;
    host.highestIndex = Math.max(host.highestIndex, host.lastIndex, missingIndex);
    this.cluster.kill(machine, { cutsPower: how === 'power cut' });
    this.oracle.recordStop(machine.name, this.nowMs);
  }

  #exit(machine: Machine, error: Error): void {
    const host = this.#hostOf(machine);
    this.note(`${machine.name} exits: ${error.message}`);
    this.count('fatal error');
    if (host.isIntact) this.fail(`${machine.name} exits with intact files: ${error.stack}`);
    this.#end(host, 'kill');
  }

  #collectReports(): void {
    for (const host of this.running) {
      const { role, health } = host.machine.process!.node;
      if (health.loss?.missing !== undefined && role !== 'follower') this.fail(`${host.machine.name} is a ${role}`);
      if (health.loss?.lost !== undefined && this.all.length === 1) this.fail('the only server has given up entries');
      for (const { code, cause, subject } of this.problemsOf(host)) {
        if (code !== 'raft_entries_lost' && code !== 'raft_log_damaged') continue;
        if (host.isPristine) this.fail(`${host.machine.name} reports ${code} without damage`);
        // Without a subject, the server still waits for the entries, which does not tell the operator that they are lost.
        if (code === 'raft_entries_lost' && subject !== undefined) this.oracle.recordReport(cause, true);
      }
    }
  }

  #hostOf(machine: Machine): Host {
    return this.all.find((host) => host.machine === machine)!;
  }

  #describePosition({ machine: { name, id, process } }: Host): string {
    const { role, term, lastIndex, lastTerm, commitIndex, health } = process!.node;
    const loss = health.loss === undefined ? '' : `, loss ${JSON.stringify(health.loss, omitServers)}`;
    const position = `log to ${lastIndex} of term ${lastTerm}, commit ${commitIndex}`;
    return `${name} (${id.slice(0, 4)}, ${role} in term ${term}, ${position}${loss})`;
  }

  #describe(host: Host): string {
    const { name, process } = host.machine;
    if (process === undefined) return `${name} is ${host.isGone ? 'gone' : 'down'}`;
    const problems = this.problemsOf(host).map(({ code, cause, remedy }) => `\n  ${code}: ${cause} ${remedy}`);
    return `${this.#describePosition(host)} ${process.node.stats()['latest_configuration']}${problems.join('')}`;
  }
}

/** It omits the instructions for the operator, which every start writes if they are missing. */
function readRaftFiles({ disk }: Machine): Files {
  const paths = disk.files().filter((path) => path.startsWith('raft/') && path !== 'raft/peers.info');
  return new Map(paths.map((path) => [path, disk.readFile(path)]));
}

function newDirectory(): Omit<Host, 'machine'> {
  return {
    isPristine: true,
    isIntact: true,
    damagedPaths: new Set(),
    hasStartedSinceDamage: true,
    isGone: false,
    refusal: undefined,
    ids: new Set(),
    lastIndex: 0,
    highestIndex: 0,
    lastTerm: 0,
    archive: undefined,
    removedFiles: new Map(),
    returnedKeys: new Map(),
  };
}

function omitServers(key: string, value: unknown): unknown {
  return key === 'unheard' ? (value as readonly unknown[]).length : value;
}
