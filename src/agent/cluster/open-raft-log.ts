/** Opens the Raft log of a server that has a data directory, and reports its problems. */
import { goNetError } from '../../api-client/index.ts';
import type { Config } from '../../base/config/index.ts';
import type { Clock, Disk, Logger, Metrics, ProblemReporter, Random } from '../../base/interfaces/index.ts';
import {
  openRaftDirectory,
  RaftNode,
  type RaftOptions,
  raftOptions,
  type RaftTransport,
  recoverFromPeersFile,
} from '../../cluster/raft/index.ts';
import { type Consensus, type LanServers, FsmMetrics, RaftLog, RaftProblems } from '../../cluster/server/index.ts';
import { ReplicatedState, StateStore } from '../../cluster/state/index.ts';

/** Raft's subdirectory in the data directory. */
const directory = 'raft';

interface RaftBackingOptions {
  readonly config: Config;
  readonly nodeId: string;
  /** The advertised `ip:port` of this server. */
  readonly address: string;
  readonly disk: Disk;
  readonly store: StateStore;
  readonly transport: RaftTransport;
  readonly lan: LanServers;
  readonly clock: Clock;
  readonly raftClock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly problems: ProblemReporter;
  readonly onFailure: (error: Error) => void;
}

/** A server's replicated log, with the function that releases its resources. */
export interface LogBacking {
  readonly log: Consensus;
  /** The reporter of Raft problems. It is absent for an in-memory log. */
  readonly problems?: RaftProblems;
  close(): Promise<void>;
}

/** @throws Error if the data on disk is corrupt or `peers.json` is invalid. */
export async function openRaftBacking(options: RaftBackingOptions): Promise<LogBacking> {
  const { config, nodeId: id, address, disk, store, transport, lan, raftClock: clock, random, metrics } = options;
  const logger = options.logger.named('server.raft');
  const createStateMachine = (): ReplicatedState => new ReplicatedState(new StateStore());
  await recoverFromPeersFile({ disk, directory, id, address, createStateMachine, clock, logger });
  const stores = await openRaftDirectory({ disk, directory, clock, logger });
  const timing = raftTiming(config);
  const node = await RaftNode.start({
    ...stores,
    id,
    address,
    timing,
    clock,
    random,
    logger,
    stateMachine: new FsmMetrics({ store, clock, metrics, logger }),
    transport,
    addressOf: (peer) => lan.currentAddress(peer),
    speaksPreVote: (peerId) => lan.withId(peerId)?.isPortolan === true,
    onFailure: options.onFailure,
  });
  const problems = new RaftProblems({
    node,
    nodeId: id,
    lan,
    dataDir: config.dataDir ?? '',
    userId: process.getuid?.(),
    bootstrapExpect: config.server.bootstrapExpect,
    electionTimeoutMs: timing.electionTimeoutMs,
    describeError: goNetError,
    clock: options.clock,
    problems: options.problems,
  });
  return {
    log: new RaftLog({ node, snapshots: stores.snapshots, clock, random, metrics }),
    problems,
    close: () => {
      problems.stop();
      return node.close();
    },
  };
}

function raftTiming({ raft }: Config): RaftOptions {
  return {
    ...raftOptions(),
    heartbeatTimeoutMs: raft.heartbeatTimeoutMs,
    electionTimeoutMs: raft.electionTimeoutMs,
    leaderLeaseMs: raft.leaderLeaseTimeoutMs,
    snapshotIntervalMs: raft.snapshotIntervalMs,
    snapshotThreshold: raft.snapshotThreshold,
    trailingLogs: raft.trailingLogs,
  };
}
