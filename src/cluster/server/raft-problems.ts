/** Explains the health of the Raft node to the operator: a missing leader, missing or lagging peers, and disk failures. */
import {
  type Clock,
  type ProblemReport,
  type ProblemReporter,
  ReportedProblems,
  type Timer,
} from '../../base/interfaces/index.ts';
import { commandLine } from '../../base/lib/index.ts';
import { missingVotersTexts } from '../../base/model/index.ts';
import {
  type DiskFailure,
  isDiskFailureReply,
  quorumOf,
  type RaftHealth,
  type RaftNode,
  recoveryAdvice,
  replacedFileCode,
  votersOf,
} from '../raft/index.ts';
import { isAlive, type LanServers, raftAddress, raftId } from './lan-servers.ts';
import { separateClustersRemedy } from './leader/foreign-server-detection.ts';
import {
  type DamageContext,
  explainMissingEntries,
  explainPreferredVoter,
  keptFileProblems,
  lostEntryProblems,
  missingLogExplanation,
  repairProblems,
  replacedLogAdvice,
  returnedLogAdvice,
  unsavedStateAdvice,
} from './raft-damage-problems.ts';
import { replacedVotersRemedy } from './replaced-voters-remedy.ts';

/** The interval between updates, in ms. Changes of the leader and the disk are reported at once. */
const updateIntervalMs = 2_000;
/** The grace period before a missing leader is reported, in election timeouts. An election normally ends within it. */
const electionTimeoutsOfGrace = 3;
/** The lower and upper bounds of the grace period before a missing leader is reported, in ms. */
const electionGraceMsMin = 5_000;
const electionGraceMsMax = 15_000;
/**
 * The grace period before an unreachable peer is reported, in ms. A server that restarts is normally reachable again
 * within it.
 */
const peerGraceMs = 5_000;
/** The grace period before a server that is behind is reported, in ms. It covers the leader's longest retry delay. */
const lagGraceMs = 15_000;
/**
 * How long a leader with a conflicting Raft history is reported after its last request, in ms. Such a leader repeats
 * its request at least every 10 s.
 */
const conflictExpiryMs = 30_000;

const lagRemedy =
  'A server that is receiving a large snapshot needs only time. Otherwise check its disk, its CPU load and its ' +
  'connection to the leader. Stop no other server until it has caught up.';

const fullDiskCodes: ReadonlySet<string> = new Set(['ENOSPC', 'EDQUOT']);
const missingFileCodes: ReadonlySet<string> = new Set(['ENOENT', 'ESTALE']);

export interface RaftProblemsOptions {
  readonly node: Pick<
    RaftNode,
    | 'health'
    | 'isCurrent'
    | 'term'
    | 'lastIndex'
    | 'commitIndex'
    | 'leaderAddress'
    | 'configuration'
    | 'electorate'
    | 'onLeadership'
  >;
  readonly nodeId: string;
  readonly lan: LanServers;
  readonly dataDir: string;
  readonly userId: DamageContext['userId'];
  /** The number of servers that a new cluster waits for, or 0. */
  readonly bootstrapExpect: number;
  readonly electionTimeoutMs: number;
  /** Formats the error of a request to another server. */
  readonly describeError: (error: unknown) => string;
  readonly clock: Clock;
  readonly problems: ProblemReporter;
}

type Explanation = Pick<ProblemReport, 'cause' | 'remedy'>;

export class RaftProblems {
  readonly #options: RaftProblemsOptions;
  readonly #reported: ReportedProblems;
  readonly #damageContext: DamageContext;
  /** The commit index that each follower must reach next. A follower that keeps up reaches it between two updates. */
  #lagTargets: ReadonlyMap<string, number> = new Map();
  #timer: Timer | undefined;
  #unsubscribe: (() => void) | undefined;

  constructor(options: RaftProblemsOptions) {
    this.#options = options;
    this.#reported = new ReportedProblems(options.problems);
    this.#damageContext = { dataDir: options.dataDir, userId: options.userId, nameOf: (id) => this.#nameOf(id) };
  }

  start(): void {
    this.#unsubscribe = this.#options.node.onLeadership(() => this.#update());
    this.#update();
  }

  stop(): void {
    this.#unsubscribe?.();
    this.#timer?.cancel();
  }

  #update(): void {
    const { node, clock } = this.#options;
    const { health } = node;
    const faults = [...this.#diskProblems(health), ...this.#conflictProblems(health)];
    this.#reported.replace([
      ...(faults.length > 0 ? faults : this.#ownLagProblems()),
      ...lostEntryProblems(health.loss, this.#damageContext),
      ...repairProblems(health.repairedAtMs, clock.monotonicMs(), this.#damageContext),
      ...keptFileProblems(health.keptFiles, this.#damageContext),
      ...this.#peerProblems(health),
      ...this.#followerLagProblems(health),
      ...this.#leaderProblems(health),
      ...this.#voterProblems(),
    ]);
    this.#timer?.cancel();
    this.#timer = clock.after(updateIntervalMs, () => this.#update());
  }

  #diskProblems({ diskFailure, snapshotFailure, isRepairPending, loss }: RaftHealth): readonly ProblemReport[] {
    const failure = diskFailure ?? snapshotFailure;
    if (failure === undefined) return [];
    const cause =
      diskFailure === undefined
        ? `This server cannot write a snapshot (${failure.message}), so it cannot compact its log or catch up from one.`
        : `This server cannot write its Raft log (${failure.message}). It cannot be leader, vote or store writes, but it ` +
          'still serves stale reads and DNS.';
    const mustKeepRunning = isRepairPending && failure.code !== replacedFileCode;
    const remedy = mustKeepRunning ? `${unsavedStateAdvice} ${diskRemedy(failure, loss)}` : diskRemedy(failure, loss);
    return [{ code: 'disk_failure', subject: this.#options.dataDir, cause, remedy }];
  }

  #peerProblems({ peerFailures }: RaftHealth): readonly ProblemReport[] {
    return [...peerFailures].map(([id, { address, error }]) => {
      const reason = this.#options.describeError(error);
      const subject = this.#nameOf(id);
      const cause = `Raft requests to the server ${subject} at ${address} fail: ${reason}.`;
      const remedy = peerRemedy(reason, address, this.#removalAdvice(id));
      return { code: 'peer_unreachable', subject, cause, remedy, graceMs: peerGraceMs };
    });
  }

  #removalAdvice(id: string): string {
    // Only a leader can change the configuration. The remedy of `no_leader` covers the other case.
    if (this.#options.node.leaderAddress === '') return '';
    return ` If the server is permanently lost, replace it, or run "${commandLine('portolan operator raft remove-peer', { '-id': id })}".`;
  }

  #ownLagProblems(): readonly ProblemReport[] {
    const { isCurrent, leaderAddress } = this.#options.node;
    if (isCurrent || leaderAddress === '') return [];
    const cause = `This server does not keep up with the writes that the leader at ${leaderAddress} commits.`;
    const remedy = `Run "portolan doctor" on the leader, which names the error of a failed transfer. ${lagRemedy}`;
    return [{ code: 'server_behind', cause, remedy, graceMs: lagGraceMs }];
  }

  #followerLagProblems({ followers, peerFailures }: RaftHealth): readonly ProblemReport[] {
    const { node, describeError } = this.#options;
    const before = this.#lagTargets;
    const behind = followers.filter(({ id, matchIndex }) => matchIndex < (before.get(id) ?? 0));
    this.#lagTargets = new Map(
      followers.map((each) => [each.id, behind.includes(each) ? before.get(each.id)! : node.commitIndex]),
    );
    return behind
      .filter(({ id }) => !peerFailures.has(id))
      .map(({ id, error }) => {
        const subject = this.#nameOf(id);
        const cause =
          `The server ${subject} responds, but does not keep up with the leader's log, so it cannot help to commit writes.` +
          (error === undefined ? '' : ` The last transfer failed: ${describeError(error)}.`);
        const remedy =
          `Check the problems that ${subject} reports. If the leader cannot read its own files, run ` +
          `"portolan operator raft transfer-leader". ${lagRemedy}`;
        return { code: 'server_behind', subject, cause, remedy, graceMs: lagGraceMs };
      });
  }

  #voterProblems(): readonly ProblemReport[] {
    const { node, lan, bootstrapExpect } = this.#options;
    const voters = votersOf(node.configuration.configuration).map(({ Address }) => Address);
    // A server without a leader, or one that has just joined, may not know the current voters.
    if (node.leaderAddress === '' || voters.length === 0 || voters.length >= bootstrapExpect) return [];
    const stopped = lan.all.filter((server) => !isAlive(server)).map(({ name }) => name);
    const texts = missingVotersTexts(voters, lan.all.filter(isAlive).map(raftAddress), bootstrapExpect, stopped);
    return [{ code: 'voters_missing', ...texts, graceMs: peerGraceMs }];
  }

  #conflictProblems({ conflict }: RaftHealth): readonly ProblemReport[] {
    if (conflict === undefined || this.#options.clock.monotonicMs() - conflict.atMs > conflictExpiryMs) return [];
    const cause =
      `The leader at ${conflict.leader} has a different history than this server (${conflict.error}). They belong to ` +
      'different clusters, the cluster was recovered or has lost entries without this server, or this server stopped ' +
      'during a snapshot restore.';
    const remedy =
      'If both servers belong to one cluster, this server may have the only copy of some writes. Stop it, move all ' +
      'contents of its data directory elsewhere and start it again. ' +
      `If they do not: ${separateClustersRemedy}`;
    return [{ code: 'clusters_joined', subject: conflict.leader, cause, remedy }];
  }

  #leaderProblems(health: RaftHealth): readonly ProblemReport[] {
    const { node, electionTimeoutMs } = this.#options;
    if (node.leaderAddress !== '') return [];
    const usualMs = electionTimeoutsOfGrace * electionTimeoutMs;
    const graceMs = Math.min(electionGraceMsMax, Math.max(electionGraceMsMin, usualMs));
    const problems: ProblemReport[] = [{ code: 'no_leader', ...this.#whyNoLeader(health), graceMs }];
    const missingEntries = this.#isExcluded() ? undefined : explainMissingEntries(health.loss, this.#damageContext);
    if (missingEntries !== undefined) {
      // No election can bring the entries back to the only voter.
      const isOnlyVoter = votersOf(node.electorate).length === 1;
      const title = 'Waiting for lost Raft entries';
      problems.push({ code: 'raft_entries_lost', title, ...missingEntries, graceMs: isOnlyVoter ? 0 : graceMs });
    }
    return problems;
  }

  /** Returns whether the voters are known and this server is not among them. Its log then has no effect on elections. */
  #isExcluded(): boolean {
    const voters = votersOf(this.#options.node.electorate);
    return voters.length > 0 && !voters.some(({ ID }) => ID === this.#options.nodeId);
  }

  #whyNoLeader({ diskFailure, peerFailures, loss, preferredVoter }: RaftHealth): Explanation {
    const { node, nodeId, describeError } = this.#options;
    if (diskFailure !== undefined) {
      return {
        cause: `No leader has contacted this server, and its disk failure prevents it from voting (${diskFailure.message}).`,
        remedy: diskRemedy(diskFailure, loss),
      };
    }
    const voters = votersOf(node.electorate);
    if (this.#isExcluded()) {
      return {
        cause:
          `This server (node ID ${nodeId}) is not a voter, and no leader has contacted it. The voters are ` +
          `${voters.map(({ ID, Address }) => `${ID} at ${Address}`).join(', ')}.`,
        remedy:
          'Start a majority of the voters and check that they can reach this server. If the node ID of this server has ' +
          'changed, restore the file node-id in the data directory. If the voters are permanently lost, ' +
          `${this.#recoveryStep('recover with raft/peers.json')}.`,
      };
    }
    if (loss?.missing !== undefined) {
      return {
        cause: 'This server has lost entries of its Raft log, and no server that has them has been elected.',
        remedy: 'Follow the remedy of the problem raft_entries_lost.',
      };
    }
    if (preferredVoter !== undefined) return explainPreferredVoter(this.#nameOf(preferredVoter));
    // Elections start at term 2, and a server that has seen one never bootstraps.
    if (node.lastIndex === 0 && voters.length === 0 && node.term > 1) return missingLogExplanation;
    if (voters.length === 0) return this.#whyNotBootstrapped();
    const unreachable = voters.flatMap(({ ID }) => {
      const failure = peerFailures.get(ID);
      return failure === undefined
        ? []
        : [`${this.#nameOf(ID)} at ${failure.address} (${describeError(failure.error)})`];
    });
    const reachable = voters.length - unreachable.length;
    const quorum = quorumOf(voters.length);
    if (reachable >= quorum) {
      return {
        cause: `No server has won an election yet. It needs the votes of ${quorum} of the ${voters.length} voters.`,
        remedy:
          'Check the problems that the other servers report. If the servers are overloaded or far apart, increase ' +
          'performance.raft_multiplier.',
      };
    }
    return {
      cause:
        `This server can reach ${reachable} of the ${voters.length} voters, including itself, and an election needs ` +
        `${quorum}. Unavailable: ${unreachable.join('; ')}.`,
      remedy: this.#noQuorumRemedy(peerFailures),
    };
  }

  /** A recovery during a network partition would split the cluster, so only new servers cause its command to be printed. */
  #noQuorumRemedy(peerFailures: RaftHealth['peerFailures']): string {
    const { node, lan } = this.#options;
    const knownIds = new Set(node.electorate.Servers.map(({ ID }) => ID));
    const newServers = lan.all.filter((server) => isAlive(server) && !knownIds.has(raftId(server)));
    if (newServers.length > 0 && node.lastIndex > 0) {
      const remaining = votersOf(node.electorate).filter(({ ID }) => !peerFailures.has(ID));
      const names = newServers.map(({ name }) => name);
      return replacedVotersRemedy(names, remaining, this.#damageContext);
    }
    return (
      'Start the unavailable servers or fix the reported errors. If a majority of the servers is permanently lost, ' +
      `${this.#recoveryStep('recover with raft/peers.json, as described in raft/peers.info in the data directory')}.`
    );
  }

  /** A server that has lost its whole log has no state from which `peers.json` could recover. */
  #recoveryStep(withPeersFile: string): string {
    return this.#options.node.lastIndex === 0 ? recoveryAdvice : withPeersFile;
  }

  #whyNotBootstrapped(): Explanation {
    const { lan, bootstrapExpect } = this.#options;
    const alive = lan.all.filter(isAlive);
    if (alive.length < bootstrapExpect) {
      return {
        cause: `The cluster is not bootstrapped: ${alive.length} of the ${bootstrapExpect} expected servers have joined.`,
        remedy:
          'Start the other servers. Check that retry_join lists at least one of them, and that their gossip port ' +
          '(8301 by default) is open for TCP and UDP.',
      };
    }
    const mismatched = alive.find(({ expect }) => bootstrapExpect !== 0 && expect !== 0 && expect !== bootstrapExpect);
    if (mismatched !== undefined) {
      return {
        cause:
          `The cluster is not bootstrapped: bootstrap_expect is ${bootstrapExpect} on this server and ` +
          `${mismatched.expect} on ${mismatched.name}.`,
        remedy: 'Set bootstrap_expect to the same value on all servers.',
      };
    }
    if (bootstrapExpect > 1) {
      return {
        cause: `This server is not bootstrapped, and no leader has added it to a cluster, although ${alive.length} servers have joined.`,
        remedy:
          `Check that no firewall blocks TCP connections between the servers (${alive.map(raftAddress).join(', ')}), ` +
          'and run "portolan doctor" on the others, because one of them may have the data of an earlier cluster.',
      };
    }
    return {
      cause: 'This server is not bootstrapped, and no leader has added it to a cluster.',
      remedy:
        'For a new cluster, set bootstrap_expect to the number of servers. For an existing cluster, check retry_join ' +
        'and the problems that the other servers report.',
    };
  }

  #nameOf(id: string): string {
    return this.#options.lan.withId(id)?.name ?? id;
  }
}

function diskRemedy({ code }: DiskFailure, loss: RaftHealth['loss']): string {
  if (code === replacedFileCode) return loss?.missing === undefined ? replacedLogAdvice : returnedLogAdvice;
  if (fullDiskCodes.has(code)) {
    return 'Free space on the volume or enlarge it, but delete nothing in the raft directory. The server resumes by itself.';
  }
  if (missingFileCodes.has(code)) {
    return (
      'If the data directory was moved or unmounted, put it back, and the server resumes by itself. If it was deleted, ' +
      'run "portolan snapshot save -stale - > FILE" on this server first, and then restart it. Restore the snapshot only ' +
      'if no other server has the data.'
    );
  }
  return 'Check the volume and the kernel log. The server resumes by itself when the disk works again.';
}

function peerRemedy(reason: string, address: string, removalAdvice: string): string {
  if (isDiskFailureReply(reason)) return 'Fix the disk problem that the other server reports.';
  if (/certificate|x509|tls/i.test(reason)) {
    return 'Check the certificates, the CA and the clocks of both servers. Run "portolan reload" after replacing a certificate.';
  }
  return (
    `Check that the server is running, that TCP connections to ${address} are allowed and that both servers have the ` +
    `same TLS settings.${removalAdvice}`
  );
}
