/** Runs the virtual addresses of the node `here` with an in-memory server, a virtual clock and a stand-in for the kernel. */
import { GossipKeys } from '../../../../src/agent/cluster/gossip-keys.ts';
import { defaultDnsOptions, type DnsOptions, type VirtualName } from '../../../../src/dns/index.ts';
import type { HostModel } from '../../../../src/host/host-model/index.ts';
import type {
  ContainerInspect,
  ContainerPort,
  DockerEngine,
  NetworkInspect,
} from '../../../../src/base/interfaces/index.ts';
import { parseCidr } from '../../../../src/base/lib/index.ts';
import { CallError, methodNotFound } from '../../../../src/base/model/index.ts';
import type {
  CheckServiceNode,
  HealthCheck,
  InterfaceAddress,
  Member,
  NamedCaller,
} from '../../../../src/base/model/index.ts';
import {
  HostPrograms,
  VirtualAddresses,
  type VirtualAddressesOptions,
} from '../../../../src/host/virtual-addresses/index.ts';
import { hostModelOf } from '../../../helpers/components/host-model.ts';
import { silentLogger } from '../../../helpers/logger.ts';
import { silentMetrics } from '../../../helpers/metrics.ts';
import { RecordingProblems } from '../../../helpers/problems.ts';
import { FakeKernel } from '../../../helpers/sim/fake-kernel.ts';
import { MemoryFiles } from '../../../helpers/sim/memory-files.ts';
import { addressTrie, routeTable } from '../../../helpers/sim/proc-net.ts';
import { SeededRandom } from '../../../helpers/sim/seeded-random.ts';
import { singleServer } from '../../../helpers/sim/single-server.ts';

/** Longer than the pause between two batches, in ms. */
const settleMs = 600;
export const ownAddress = '10.0.0.100';

/** Returns the metadata of a container's service. */
export function containerMeta(container: string, port: number | string, more: Record<string, string> = {}) {
  const portText = typeof port === 'number' ? `${port}/tcp` : port;
  return { 'portolan-engine': 'engine', 'portolan-container': container, 'portolan-port': portText, ...more };
}

export class SimulatedHost {
  readonly single = singleServer();
  readonly clock = this.single.clock;
  readonly files = new MemoryFiles();
  readonly problems = new RecordingProblems();
  readonly kernel = new FakeKernel();
  readonly gossipKeys = new GossipKeys();
  virtual!: VirtualAddresses;
  dns: DnsOptions = { ...defaultDnsOptions, nodeName: 'here', datacenter: 'dc1' };
  /** The direct routes by device. A network that ends in /0 is a default route. */
  routes: [string, string][] = [['docker0', '172.17.0.0/16']];
  /** The engine's networks, or undefined if it does not respond. */
  networks: NetworkInspect[] | undefined = [];
  /** The engine's running containers. */
  containers: ContainerInspect[] = [];
  /** The index of each interface. Without any, the kernel does not tell them. */
  links: Record<string, number> = {};
  model!: HostModel;
  interfaces: InterfaceAddress[] = [];
  procFiles: Record<string, string> = {};
  members: readonly Member[] = [];
  nodeMeta: Readonly<Record<string, string>> = {};
  releases = 0;
  memberCount = 3;
  /** The older ones and Consul's lack the methods for the changes of lists. */
  servers: 'current' | 'older' | 'Consul' = 'current';
  /** The services for which a request is open. */
  readonly watched: string[] = [];
  readonly requests: { method: string; Datacenter: string; AllowStale?: boolean; Token?: string }[] = [];
  /** The addresses that reply to a probe, and all probes so far. */
  responding = new Set<string>();
  readonly probes: string[] = [];
  /** Whether the agent knows that the tokens permit its own instances. */
  knowsPermissions = true;
  /** The services whose containers could not be inspected yet. */
  uncomparedIds = new Set<string>();
  routingMesh: string[] = [];
  /** The services whose local instances were read. */
  readonly ownReads: string[] = [];
  #ports: ContainerPort[] | undefined = [];
  #local: CheckServiceNode[] = [];
  #listeners: ((serviceId: string) => void)[] = [];
  #connection = new AbortController();

  static async start(options: Partial<VirtualAddressesOptions> = {}): Promise<SimulatedHost> {
    const host = new SimulatedHost();
    host.kernel.ip.mainTable = () => host.routes;
    await host.single.server.start();
    await host.restart(options);
    return host;
  }

  async restart(options: Partial<VirtualAddressesOptions> = {}): Promise<void> {
    this.virtual?.stop();
    await this.clock.advance(0);
    this.#listeners = [];
    const { clock, files, problems } = this;
    const onChange = (listener: (serviceId: string) => void) => void this.#listeners.push(listener);
    const listNetworks = async () => this.networks ?? Promise.reject(new Error('no engine'));
    const listContainers = () => listNetworks().then(() => this.containers);
    const inspectContainer = async (id: string) => (await listContainers()).find(({ Id }) => Id === id) ?? { Id: id };
    const igmp = () =>
      Object.entries(this.links)
        .map(([name, index]) => `${index}\t${name}:\n`)
        .join('');
    // The host has the first address of each network.
    const addresses = () => this.routes.map(([, network]) => network.replace(/0\/.*/, '1'));
    this.model = hostModelOf({
      clock,
      engines: [{ listNetworks, listContainers, inspectContainer } as unknown as DockerEngine],
      scannedEngines: ['engine'],
      readNetFile: (name) =>
        ({ route: routeTable(this.routes), fib_trie: addressTrie(addresses()), igmp: igmp() })[name],
      interfaces: () => this.interfaces,
    });
    this.virtual = new VirtualAddresses({
      ...{ clock, files, problems, random: new SeededRandom(this.kernel.batches.length), logger: silentLogger },
      ...{ namesMax: 100, retries: true, usesLastResort: true, allowedNetworks: [], dockerAcceptsMark: false },
      iptablesMatch: 'auto',
      ...{ datacenter: 'dc1', nodeAddress: ownAddress, gossipPort: 8301, kernelRelease: '6.1.0' },
      range: parseCidr('198.18.0.0/15')!,
      programs: new HostPrograms(this.kernel),
      caller: { call: this.#call } as NamedCaller,
      token: () => 'dns-token',
      permissions: { onChange() {}, reload() {} },
      dns: () => this.dns,
      memberCount: () => this.memberCount,
      hasOnlyPortolanServers: () => this.servers !== 'Consul',
      members: () => this.members,
      host: this.model,
      readFile: async (path) => this.procFiles[path],
      streams: { connect: this.#connect },
      datagrams: { bind: async (local) => ({ local, send() {}, close() {} }) },
      loopbackProbe: this.kernel.loopbackProbe,
      gossipKeys: this.gossipKeys,
      localServices: () => this.#local.map(({ Service }) => Service),
      ownInstances: {
        of: (name, _token, accepted) => {
          this.ownReads.push(name);
          return this.#local.filter(
            ({ Service }) => Service.Service === name && (this.knowsPermissions || accepted.has(Service.ID)),
          );
        },
        onChange,
      },
      onNodeMeta: (meta) => (this.nodeMeta = meta),
      onReleased: () => this.releases++,
      metrics: silentMetrics,
      resetGauge: () => undefined,
      ...options,
    });
    void this.virtual.restore().then(async () => {
      this.model.registrations.markUnconfirmed(
        this.#local.map(({ Service }) => Service.ID),
        'engine',
      );
      this.#scan();
      await this.virtual.start();
    });
    await this.settle();
  }

  settle(): Promise<void> {
    return this.clock.advance(settleMs);
  }

  /** Ends all requests to the servers, and fails further ones. */
  cutOff(): void {
    this.#connection.abort(new Error('no servers'));
  }

  reconnect(): void {
    this.#connection = new AbortController();
  }

  /** Registers an instance in the catalog. Its node is named after its address unless `Node` is given. */
  async register(name: string, Address: string, options: Record<string, unknown> = {}): Promise<void> {
    const {
      status = 'passing',
      check,
      agent = 'passing',
      Node = `node-${Address}`,
      NodeAddress = Address,
      ...fields
    } = options;
    const Service = { ID: `${name}-${Address}`, Service: name, Address, Port: 3000, ...fields };
    const Checks = [
      { CheckID: check ?? Service.ID, Name: 'check', ServiceID: Service.ID, Status: status },
      { CheckID: 'agent', Name: 'agent', Status: agent },
    ];
    await this.single.call('Catalog.Register', { Node, Address: NodeAddress, Service, Checks } as never);
    await this.settle();
  }

  /** Replaces the members of the gossip pool, and waits until the agent has read them. */
  async setMembers(...members: readonly Pick<Member, 'Name' | 'Addr' | 'Status'>[]): Promise<void> {
    this.members = members.map((member) => ({ Port: 8301, ...member }) as Member);
    await this.clock.advance(2000 + settleMs);
  }

  /** Replaces this node's local state and container ports. Undefined ports have not been compared with the engine. */
  async setLocal(services: readonly Record<string, unknown>[], ports: readonly Partial<ContainerPort>[] | undefined) {
    this.#local = services.map(({ status = 'passing', check = 'check', ...fields }) => ({
      Node: { Node: 'here', Address: ownAddress },
      Service: { ID: fields['Service'], Address: ownAddress, Weights: null, ...fields },
      Checks: [{ CheckID: check, Status: status }],
    })) as never;
    this.#ports = ports?.map((port) => ({
      ...{ serviceId: '', address: '172.17.0.2', port: 80, hardwareAddress: 'aa:00:00:00:00:01', run: 'first' },
      ...{ engine: 'docker' as const, firewall: 'iptables' as const, clusterPort: undefined, publishedOn: ownAddress },
      ...port,
    }));
    this.#scan();
    for (const listener of this.#listeners) listener('');
    await this.settle();
  }

  /** Returns the address, undefined for an unknown name, or the error. */
  async lookUp(service: string, more: Partial<VirtualName> = {}): Promise<string | undefined> {
    const address = this.virtual.addressOf({ datacenter: 'dc1', service, tag: '', ...more }).catch(String);
    await this.clock.advance(1100);
    return await address;
  }

  /** Returns the sorted targets of a name and port. */
  async targets(service: string, port = 1, more: Partial<VirtualName> = {}): Promise<string[]> {
    return Object.keys(this.kernel.targets(await this.lookUp(service, more), port)).sort();
  }

  /** Tells the model of the ports as a registrator does, if the engine has responded. */
  #scan(): void {
    const { registrations } = this.model;
    if (this.#ports === undefined) return;
    registrations.setPorts('all containers', this.#ports, this.routingMesh);
    registrations.confirm([...registrations.unconfirmed.keys()].filter((id) => !this.uncomparedIds.has(id)));
    registrations.endScan('engine', 'scanned');
  }

  /** The one server stands in for every datacenter. It would remove a node with `serfHealth`, so that check is renamed. */
  readonly #call = async (
    method: never,
    request: { Datacenter: string; ServiceName?: string },
    signal: AbortSignal,
  ): Promise<unknown> => {
    this.requests.push({ method, ...request });
    if (this.#connection.signal.aborted) throw this.#connection.signal.reason;
    if (this.servers !== 'current' && String(method).startsWith('Internal.'))
      throw new CallError(`${methodNotFound} ${String(method)}`);
    const { ServiceName } = request;
    if (ServiceName !== undefined) this.watched.push(ServiceName);
    const local = { ...request, Datacenter: 'dc1', Token: '' } as never;
    const reply: { Nodes?: CheckServiceNode[] } = await this.single.server.caller
      .call(method, local, AbortSignal.any([signal, this.#connection.signal]))
      .finally(() => ServiceName !== undefined && this.watched.splice(this.watched.indexOf(ServiceName), 1));
    if (method !== 'Health.ServiceNodes') return reply;
    const renamed = (check: HealthCheck) => (check.CheckID === 'agent' ? { ...check, CheckID: 'serfHealth' } : check);
    return { ...reply, Nodes: reply.Nodes!.map((row) => ({ ...row, Checks: row.Checks.map(renamed) })) };
  };

  readonly #connect: VirtualAddressesOptions['streams']['connect'] = async ({ address, port }, { timeoutMs }) => {
    this.probes.push(`${address}:${port}`);
    if (this.responding.has(`${address}:${port}`)) return { destroy() {} } as never;
    if (this.responding.has(address)) throw new Error('refused', { cause: { code: 'ECONNREFUSED' } });
    await new Promise<void>((resolve) => this.clock.after(timeoutMs, resolve));
    throw new Error('i/o timeout');
  };
}
