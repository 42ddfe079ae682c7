// The faults of the lookup simulation. Each one returns a description, or undefined if it does not apply at the moment.
import { memberStatus } from '../../../../src/base/model/index.ts';
import type { SavedState } from '../../../../src/cluster/server/log/command-log.ts';
import { type Machine, type ServerCluster, suspicionMs } from '../server-cluster.ts';
import { type CatalogHistory, healthyAddresses, type Service, services } from './catalog-history.ts';

/** The operations of the simulation that the faults use. */
export interface FaultTarget {
  readonly cluster: ServerCluster;
  readonly history: CatalogHistory;
  readonly clientAddresses: readonly string[];
  startServer(machine: Machine): Promise<void>;
  restartClient(address: string): void;
}

/** The relative frequency of each fault. */
const weights = {
  kill: 3,
  freeze: 3,
  isolateFromServers: 2,
  isolateFromAll: 1,
  cutClient: 2,
  killAll: 1,
  fillDisk: 3,
  replace: 1,
  leave: 1,
  restore: 1,
  restartClient: 3,
  repair: 4,
} as const;

export type FaultKind = keyof typeof weights;
export const faultKinds = Object.keys(weights) as readonly FaultKind[];
const weighted = faultKinds.flatMap((kind) => Array.from({ length: weights[kind] }, () => kind));

export class Faults {
  readonly #target: FaultTarget;
  readonly #cluster: ServerCluster;
  /** The machines that have not been replaced. */
  readonly #machines: Machine[];
  #backup: { readonly saved: SavedState; readonly state: Record<Service, readonly string[]> } | undefined;

  constructor(target: FaultTarget) {
    this.#target = target;
    this.#cluster = target.cluster;
    this.#machines = [...target.cluster.machines];
  }

  /** Saves the snapshot that `restore` uses. No write may be in progress. */
  async backUp(): Promise<void> {
    const { log, store } = this.#cluster.leader!.process!;
    const { meta, chunks } = await this.#cluster.within(log.save());
    const bytes = await this.#cluster.within(collect(chunks()));
    const state = Object.fromEntries(services.map((service) => [service, healthyAddresses(store, service)]));
    this.#backup = { saved: { meta, chunks: () => replay(bytes) }, state: state as Record<Service, readonly string[]> };
  }

  /** Injects a fault, by default a random one. @returns its kind and subject, or undefined if the chosen fault does not apply. */
  async inject(
    kind = this.#pick(weighted),
  ): Promise<{ readonly kind: FaultKind; readonly subject: string } | undefined> {
    const subject = await this[kind]();
    return subject === undefined ? undefined : { kind, subject };
  }

  kill(): string {
    const machine = this.#server();
    this.#cluster.kill(machine);
    return machine.name;
  }

  killAll(): string {
    for (const machine of this.#machines) this.#cluster.kill(machine);
    return 'servers';
  }

  /** Gossip notices only some freezes, because a real one may also take longer than the freeze lasts. */
  freeze(): string {
    const cluster = this.#cluster;
    const machine = this.#server();
    const { process } = machine;
    cluster.freeze(machine);
    if (cluster.random.next() < 0.5) return machine.name;
    cluster.clock.after(2 * suspicionMs, () => {
      if (machine.process === process && process?.clock.isRunning === false)
        cluster.announce(machine, memberStatus.failed);
    });
    return `${machine.name}, which gossip notices`;
  }

  isolateFromServers(): string {
    return this.#isolate(this.#server(), []);
  }

  isolateFromAll(): string {
    return this.#isolate(this.#server(), this.#target.clientAddresses);
  }

  cutClient(): string {
    const address = this.#pick(this.#target.clientAddresses);
    const servers = this.#cluster.random.next() < 0.6 ? this.#machines : [this.#server()];
    for (const server of servers) this.#cluster.cut(address, server.address);
    return `${address} from ${servers.map(({ name }) => name).join()}`;
  }

  fillDisk(): string {
    const machine = this.#server();
    machine.disk.fault = this.#pick(['full', 'full', 'failing', 'hung'] as const);
    return `${machine.name} ${machine.disk.fault}`;
  }

  /** Destroys a server with its data and starts an empty one. An operator does that only while the others are healthy. */
  async replace(): Promise<string | undefined> {
    const machine = this.#server();
    if (!this.#hasSpareVoter()) return undefined;
    return `${machine.name} by ${await this.#replace(machine)}`;
  }

  /** Lets a server leave the cluster, and adds a new one. */
  async leave(): Promise<string | undefined> {
    const machine = this.#server();
    if (!this.#hasSpareVoter()) return undefined;
    await this.#cluster.within(machine.process!.server.prepareLeave(), 60_000);
    this.#cluster.announce(machine, memberStatus.left);
    await this.#cluster.clock.advance(1000);
    return `${machine.name} for ${await this.#replace(machine)}`;
  }

  /** It waits for the result, because a leader that fails during a restore needs the operator's help. */
  async restore(): Promise<string | undefined> {
    if (!this.#hasSpareVoter()) return undefined;
    const { name, process } = this.#cluster.leader!;
    this.#target.history.restoring(this.#backup!.state);
    await this.#cluster.within(process!.log.restore(this.#backup!.saved));
    return `on ${name}`;
  }

  restartClient(): string {
    const address = this.#pick(this.#target.clientAddresses);
    this.#target.restartClient(address);
    return address;
  }

  /** Ends all faults. */
  async repair(): Promise<string> {
    this.#cluster.heal();
    for (const machine of this.#machines) {
      machine.disk.fault = undefined;
      if (machine.process === undefined) await this.#target.startServer(machine);
      else if (!machine.process.clock.isRunning) {
        this.#cluster.thaw(machine);
        this.#cluster.announce(machine, memberStatus.alive);
      }
    }
    return 'all';
  }

  async #replace(machine: Machine): Promise<string> {
    this.#cluster.kill(machine);
    const added = this.#cluster.machine();
    this.#machines[this.#machines.indexOf(machine)] = added;
    await this.#target.startServer(added);
    return added.name;
  }

  /** Returns whether the three servers are the voters, are healthy and have the same log. */
  #hasSpareVoter(): boolean {
    const { leader, alive, rpc } = this.#cluster;
    const node = leader?.process!.node;
    const servers = node?.configuration.configuration.Servers;
    if (node === undefined || alive.length !== 3 || servers!.length !== 3) return false;
    return alive.every(
      ({ id, address, disk, process }) =>
        disk.fault === undefined &&
        process!.node.diskFailure === undefined &&
        process!.node.leaderAddress === node.leaderAddress &&
        process!.node.configuration.index === node.configuration.index &&
        alive.every((other) => rpc.connects(address, other.address)) &&
        servers!.some(({ ID, Suffrage }) => ID === id && Suffrage === 0),
    );
  }

  #isolate(machine: Machine, clientAddresses: readonly string[]): string {
    const others = this.#machines.filter((other) => other !== machine).map(({ address }) => address);
    for (const address of [...others, ...clientAddresses]) this.#cluster.cut(machine.address, address);
    return machine.name;
  }

  #server(): Machine {
    return this.#pick(this.#machines);
  }

  #pick<T>(from: readonly T[]): T {
    return from[this.#cluster.random.integer(from.length)]!;
  }
}

async function collect(chunks: AsyncIterable<Uint8Array>): Promise<readonly Uint8Array[]> {
  const all: Uint8Array[] = [];
  for await (const chunk of chunks) all.push(chunk);
  return all;
}

async function* replay(chunks: readonly Uint8Array[]): AsyncGenerator<Uint8Array> {
  yield* chunks;
}
