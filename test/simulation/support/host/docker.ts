// Adds to the fake engine what Docker does to its host: bridges, interfaces and reused addresses. The agent's view of it
// can be late, incomplete or blocked.
import { type Clock, type DockerEngine, type NetworkInspect, sleep } from '../../../../src/base/interfaces/index.ts';
import type { ContainerInspect, ContainerSummary, EngineEvent } from '../../../../src/base/interfaces/index.ts';
import { FakeEngine, hardwareAddressOf, networkIdOf } from '../../../helpers/sim/fake-engine.ts';
import type { SeededRandom } from '../../../helpers/sim/seeded-random.ts';

export interface Bridge {
  readonly network: string;
  readonly device: string;
  /** The first two bytes of its addresses, such as `172.17`. */
  readonly prefix: string;
  readonly hasOwnName: boolean;
  readonly index: number;
  /** Docker lists a network only some time after it has created the bridge. */
  readonly listedAtMs: number;
}

export interface Container {
  readonly id: string;
  readonly service: string;
  readonly project: string;
  readonly bridge: Bridge;
  /** The host port, if it is fixed. */
  readonly fixedPort: number | undefined;
  /** Until then, an inspection of this container hangs. */
  hangsUntilMs: number;
}

/** One run of a container, with its interface. */
export interface Run {
  readonly container: Container;
  readonly address: string;
  readonly hardwareAddress: string;
  readonly index: number;
  readonly hostPort: number | undefined;
  /** The program runs at once, but the engine shows the container only from this time on. */
  readonly visibleAtMs: number;
}

export class SimulatedDocker extends FakeEngine {
  readonly bridges: Bridge[] = [];
  /** The current runs by container ID. */
  readonly runs = new Map<string, Run>();
  /** The time of one request, and the longest delay of an event, in ms. Events with different delays are reordered. */
  requestMs = 4;
  eventDelayMsMax = 0;
  hangsUntilMs = 0;
  losesEventsUntilMs = 0;
  socketCreatedMs = 0;
  readonly derivesHardwareAddresses: boolean;
  /** The runs that an agent has seen. */
  readonly inspected = new WeakSet<Run>();
  readonly #clock: Clock;
  readonly #random: SeededRandom;
  readonly #containers = new Map<string, Container>();
  /** The first two are those of `lo` and `eth0`. */
  #lastIndex = 2;

  /** @param derivesHardwareAddresses is true for Docker before version 28. */
  constructor(clock: Clock, random: SeededRandom, derivesHardwareAddresses: boolean) {
    super({ clock });
    this.#clock = clock;
    this.#random = random;
    this.derivesHardwareAddresses = derivesHardwareAddresses;
    this.addBridge('bridge', 0, 'docker0');
  }

  /** The network gets the lowest free subnet. */
  addBridge(network: string, delayMs: number, device = `br-${networkIdOf(network).slice(0, 12)}`): Bridge {
    let second = 17;
    while (this.bridges.some(({ prefix }) => prefix === `172.${second}`)) second++;
    const listedAtMs = this.#clock.monotonicMs() + delayMs;
    this.bridges.push({
      network,
      device,
      hasOwnName: device.startsWith('br-own'),
      prefix: `172.${second}`,
      index: ++this.#lastIndex,
      listedAtMs,
    });
    return this.bridges.at(-1)!;
  }

  add(container: Container): void {
    this.#containers.set(container.id, container);
  }

  launch(container: Container, delayMs: number): Run {
    this.silently(() => this.start(container.id));
    const { Networks, Ports } = this.inspectNow(container.id).NetworkSettings!;
    const address = Networks![container.bridge.network]!.IPAddress!;
    const index = ++this.#lastIndex;
    const run = {
      container,
      address,
      index,
      visibleAtMs: this.#clock.monotonicMs() + delayMs,
      hardwareAddress: hardwareAddressOf(this.derivesHardwareAddresses ? address : `10.0.${index >> 8}.${index & 255}`),
      hostPort: Number(Ports?.['80/tcp']?.[0]?.HostPort) || undefined,
    };
    this.runs.set(container.id, run);
    this.#clock.after(delayMs, () => this.runs.get(container.id) === run && this.announceStart(container.id));
    return run;
  }

  end({ id }: Container): void {
    this.runs.delete(id);
    this.die(id);
  }

  runAt(address: string): Run | undefined {
    return [...this.runs.values()].find((run) => run.address === address);
  }

  /** Returns the client of one agent process. @param exit aborts when that process ends. */
  clientFor(clock: Clock, exit: AbortSignal): DockerEngine {
    const request = async <T>(signal: AbortSignal | undefined, respond: () => Promise<T>, id?: string): Promise<T> => {
      const halfMs = this.requestMs * (0.25 + this.#random.next() / 2);
      await sleep(clock, halfMs, signal);
      while (this.#blockedMs(id) > 0) await sleep(clock, this.#blockedMs(id), signal);
      const response = await respond();
      await sleep(clock, halfMs, signal);
      return response;
    };
    const deliver = (onEvent: () => void): void => {
      const nowMs = clock.monotonicMs();
      if (nowMs < this.losesEventsUntilMs) return;
      clock.after(Math.max(0, this.hangsUntilMs - nowMs) + this.#random.next() * this.eventDelayMsMax, onEvent);
    };
    return {
      endpoint: this.endpoint,
      version: (signal) => request(signal, () => this.version()),
      info: (signal) => request(signal, () => this.info()),
      listContainers: (options, signal) =>
        request(signal, async () => this.#listed(await this.listContainers(options))),
      inspectContainer: (id, signal) => request(signal, async () => this.#shown(await this.inspectContainer(id)), id),
      inspectImage: (id, signal) => request(signal, () => this.inspectImage(id)),
      inspectNetwork: (id, signal) => request(signal, () => this.inspectNetwork(id)),
      listNetworks: (signal) => request(signal, () => this.version().then(() => this.#listedNetworks())),
      inspectService: (id) => this.inspectService(id),
      exec: (id, options) => this.exec(id, options),
      events: async (options, handlers, signal) => {
        await request(signal, () => this.version());
        const onEvent = (event: EngineEvent): void => deliver(() => handlers.onEvent(event));
        await this.events(options, { ...handlers, onEvent }, AbortSignal.any([signal, exit]));
      },
    };
  }

  /** Like Docker, this takes the lowest free address. */
  protected override allocateAddress(network: string): string {
    const { prefix } = this.bridges.find((bridge) => bridge.network === network)!;
    let last = 2;
    while (this.runAt(`${prefix}.0.${last}`) !== undefined) last++;
    return `${prefix}.0.${last}`;
  }

  #blockedMs(id = ''): number {
    const ownMs = Math.max(this.#containers.get(id)?.hangsUntilMs ?? 0, this.runs.get(id)?.visibleAtMs ?? 0);
    return Math.ceil(Math.max(this.hangsUntilMs, ownMs) - this.#clock.monotonicMs());
  }

  #listed(containers: readonly ContainerSummary[]): readonly ContainerSummary[] {
    return containers
      .filter(({ Id }) => (this.runs.get(Id)?.visibleAtMs ?? 0) <= this.#clock.monotonicMs())
      .map((summary) => ({ ...summary, NetworkSettings: this.inspectNow(summary.Id).NetworkSettings! }));
  }

  #shown(inspect: ContainerInspect): ContainerInspect {
    const run = this.runs.get(inspect.Id);
    if (run === undefined) return inspect;
    this.inspected.add(run);
    const { network, prefix } = run.container.bridge;
    const endpoint = inspect.NetworkSettings!.Networks![network];
    const Networks = { [network]: { ...endpoint, Gateway: `${prefix}.0.1`, MacAddress: run.hardwareAddress } };
    return { ...inspect, NetworkSettings: { ...inspect.NetworkSettings, Networks } };
  }

  #listedNetworks(): readonly NetworkInspect[] {
    return this.bridges
      .filter(({ listedAtMs }) => listedAtMs <= this.#clock.monotonicMs())
      .map(({ network, device }) => ({
        Id: networkIdOf(network),
        Name: network,
        Driver: 'bridge',
        Internal: false,
        Options: { 'com.docker.network.bridge.name': device },
      }));
  }
}
