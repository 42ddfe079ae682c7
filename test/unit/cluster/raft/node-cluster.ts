// Runs RaftNodes on simulated disks and a simulated network, without random faults.
import {
  type Configuration,
  openRaftDirectory,
  RaftNode,
  type RaftOptions,
  raftOptions,
  suffrage,
} from '../../../../src/cluster/raft/index.ts';
import { FaultyDisk } from '../../../helpers/sim/faulty-disk.ts';
import { RaftNetwork } from '../../../helpers/sim/raft-network.ts';
import { SeededRandom } from '../../../helpers/sim/seeded-random.ts';
import { drainUntilNextTick, VirtualClock } from '../../../helpers/sim/virtual-clock.ts';
import { ListMachine, quietLogger } from './support.ts';

export class Cluster {
  readonly clock = new VirtualClock({ drain: drainUntilNextTick });
  readonly random = new SeededRandom(5);
  readonly network = new RaftNetwork({ clock: this.clock, random: this.random.fork(), delayMs: 5, timeoutMs: 500 });
  readonly disks = new Map<string, FaultyDisk>();
  readonly nodes = new Map<string, RaftNode>();
  readonly machines = new Map<string, ListMachine>();
  sizes: { segmentBytes?: number; cacheBytes?: number } = { segmentBytes: 512 };
  hasPreVote = false;
  onFailure = (error: Error): void => {
    throw error;
  };

  async start(id: string, trailingLogs = 10_240, timing: Partial<RaftOptions> = {}, raftId = id): Promise<RaftNode> {
    const faulty =
      this.disks.get(id) ?? new FaultyDisk({ clock: this.clock, random: this.random.fork(), latencyMs: 1 });
    this.disks.set(id, faulty);
    const disk = faulty.mount();
    const machine = new ListMachine();
    const starting = (async () => {
      const options = { disk, directory: 'raft', clock: this.clock, logger: quietLogger, ...this.sizes };
      return await RaftNode.start({
        ...(await openRaftDirectory(options)),
        id: raftId,
        address: `${id}:8300`,
        timing: { ...raftOptions(1), trailingLogs, ...timing },
        clock: this.clock,
        random: this.random.fork(),
        logger: quietLogger,
        speaksPreVote: () => this.hasPreVote,
        stateMachine: machine,
        transport: this.network.transport(`${id}:8300`),
        onFailure: (error) => this.onFailure(error),
      });
    })();
    const node = await this.settle(starting);
    this.nodes.set(id, node);
    this.machines.set(id, machine);
    return node;
  }

  /** Advances virtual time until `promise` settles. */
  async settle<T>(promise: Promise<T>): Promise<T> {
    const state = { settled: false };
    const done = (): void => void (state.settled = true);
    promise.then(done, done);
    for (let turn = 0; !state.settled && turn < 5000; turn++) await this.clock.advance(5);
    return await promise;
  }

  async leader(): Promise<RaftNode> {
    const find = (): RaftNode | undefined => [...this.nodes.values()].find((node) => node.isLeader);
    await this.clock.advanceUntil(() => find() !== undefined, 20_000);
    return find()!;
  }

  async write(text: string): Promise<number> {
    return (await this.settle((await this.leader()).propose(Buffer.from(text)))).index;
  }

  /** Cuts the power of a server. Its timers keep running, but it can reach neither its disk nor the network. */
  crash(id: string): void {
    this.nodes.delete(id);
    this.network.drop(`${id}:8300`);
    this.disks.get(id)!.crash();
  }

  segments(id: string): readonly string[] {
    return this.disks
      .get(id)!
      .files()
      .filter((path) => path.endsWith('.log'));
  }

  /** Does what `truncate -s 0 raft/log/*.log` does. */
  emptyLog(id: string): void {
    for (const path of this.segments(id)) this.disks.get(id)!.writeFile(path, Buffer.alloc(0));
  }

  /** Creates the file that accepts the loss of each server, and waits until they have noticed it. */
  async acceptLoss(...ids: readonly string[]): Promise<void> {
    for (const id of ids) {
      this.disks.get(id)!.writeFile(`raft/${this.nodes.get(id)!.health.loss!.acceptanceFile}`, Buffer.alloc(0));
    }
    await this.clock.advance(2_100);
  }

  async stop(id: string): Promise<void> {
    const node = this.nodes.get(id)!;
    this.nodes.delete(id);
    await this.settle(node.close());
  }
}

export const members = (...ids: readonly string[]): Configuration => ({
  Servers: ids.map((id) => ({ Suffrage: suffrage.voter, ID: id, Address: `${id}:8300` })),
});

export function bootstrapped(...ids: readonly string[]): Promise<Cluster> {
  return bootstrap(new Cluster(), ids);
}

export async function bootstrap(cluster: Cluster, ids: readonly string[]): Promise<Cluster> {
  for (const id of ids) await cluster.start(id);
  await cluster.settle(cluster.nodes.get(ids[0]!)!.bootstrap(members(...ids)));
  await cluster.leader();
  // Wait for the configuration to reach the followers.
  await cluster.clock.advance(300);
  return cluster;
}
