// One run of the simulated host's agent. The agent's own assembly connects the host's components, and its lifecycle starts
// and stops them. It omits gossip, the HTTP API and the ordinary DNS port.
import type { RemoteInfo } from 'node:dgram';
import type { ClusterComponents } from '../../../../src/agent/assembly/cluster.ts';
import { assembleConnectByName } from '../../../../src/agent/assembly/connect-by-name.ts';
import { type AgentContext, createHostModel } from '../../../../src/agent/assembly/context.ts';
import { assembleLocal, type LocalComponents } from '../../../../src/agent/assembly/local.ts';
import { createClientLookups } from '../../../../src/agent/cluster/client-lookups.ts';
import { createServerLookups } from '../../../../src/agent/cluster/server-lookups.ts';
import { AgentLifecycle, type Components } from '../../../../src/agent/lifecycle.ts';
import { NodeMeta } from '../../../../src/agent/node-meta.ts';
import { tokensOf } from '../../../../src/agent/security/acl-settings.ts';
import { AgentTokens } from '../../../../src/agent/security/tokens.ts';
import { type Config, loadConfig } from '../../../../src/base/config/index.ts';
import type { OnPacket } from '../../../../src/dns/transport/udp-socket.ts';
import { HostAddressWatch } from '../../../../src/host/address/index.ts';
import { parseConsulServer } from '../../../../src/cluster/gossip/index.ts';
import { type Logger, sleep } from '../../../../src/base/interfaces/index.ts';
import { CacheGeneration } from '../../../../src/base/lib/index.ts';
import { memberStatus, type NamedCaller } from '../../../../src/base/model/index.ts';
import type { HostPlatform } from '../../../../src/platform/host-platform.ts';
import { RecordingProblems } from '../../../helpers/problems.ts';
import type { SeededRandom } from '../../../helpers/sim/seeded-random.ts';
import type { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';
import { metrics } from '../lookups/lookup-apis.ts';
import { aclTokens } from '../lookups/tokens.ts';
import { ProcessClock } from '../process-clock.ts';
import { type Catalog, hostNode, serverMember } from './catalog.ts';
import type { SimulatedDocker } from './docker.ts';
import { hostAddress, type Machine } from './machine.ts';

export interface World {
  readonly clock: VirtualClock;
  readonly random: SeededRandom;
  readonly logger: Logger;
  readonly docker: SimulatedDocker;
  readonly machine: Machine;
  readonly catalog: Catalog;
  /** Whether the agent is the cluster's only server, instead of a client. */
  readonly isServer: boolean;
  /** The settings of the registrator in HCL. With them, the agent sends host reports and has no calls by name. */
  readonly registrator?: string;
}

const nothing = (): void => undefined;
/** Stands in for each component that the simulation leaves out. */
const absent = { start: async () => [], stop: nothing, check: nothing, replace: nothing };
const configs = new Map<string, Config>();

/** Returns a configuration. It is cached, because loading one takes several ms. */
function configOf({ isServer, catalog, registrator }: World): Config {
  const tokens = `tokens { default = "${aclTokens.host}" dns = "${aclTokens.reader}" }`;
  const text = `node_name = "${hostNode.name}" data_dir = "/data" server = ${isServer} disable_coordinates = true
    ${registrator === undefined ? 'container_dns = true virtual_addresses { enabled = true }' : ''}
    registrator { enabled = true ${registrator ?? ''} }
    ${catalog.hasAcls ? `acl { enabled = true default_policy = "deny" ${tokens} }` : ''}`;
  if (!configs.has(text)) {
    const files = [{ path: 'agent.hcl', text, format: 'hcl' }] as const;
    configs.set(text, loadConfig({ flags: {}, files, host: { hostname: hostNode.name, interfaces: [] } }).config);
  }
  return configs.get(text)!;
}

export class AgentProcess {
  readonly clock: ProcessClock;
  readonly problems = new RecordingProblems();
  /** The time at which the start was complete, in ms. */
  readyAtMs: number | undefined;
  isStopping = false;
  local!: LocalComponents;
  readonly #world: World;
  readonly #exit = new AbortController();
  readonly #lifecycle: AgentLifecycle;
  #onPacket: OnPacket | undefined;

  /** @param firstWriteMs how long a server needs after its start before it commits a write. */
  constructor(world: World, firstWriteMs: number) {
    this.#world = world;
    this.clock = new ProcessClock(world.clock);
    const settings = { config: configOf(world), startupConfig: configOf(world) } as AgentContext['settings'];
    const unused = { setLogLevel: nothing, print: nothing, httpOptions: () => undefined as never };
    this.#lifecycle = new AgentLifecycle({ settings, logger: world.logger, clock: this.clock, ...unused });
    void this.#lifecycle.run(this.#assemble(this.#createContext(settings), firstWriteMs)).then(() => this.kill());
  }

  /** Stops the agent as SIGTERM does, without leaving the cluster. */
  stop(): void {
    this.isStopping = true;
    this.#lifecycle.exit(0);
  }

  kill(): void {
    this.isStopping = this.clock.isDead = true;
    this.#exit.abort(new Error('the process has ended'));
    this.#world.catalog.network.drop({ address: hostAddress, clock: this.clock });
  }

  /** Sends a datagram to container DNS. @returns false if the port is closed. */
  sendQuery(from: string, packet: Buffer, onReply: (reply: Buffer) => void): boolean {
    if (this.clock.isDead || this.#onPacket === undefined) return false;
    const send = (reply: Buffer): void => this.clock.run(() => onReply(reply));
    this.#onPacket(packet, { address: from, port: 40_000 } as RemoteInfo, { send });
    return true;
  }

  #createContext(settings: AgentContext['settings']): AgentContext {
    const { clock, problems } = this;
    const { docker, machine, logger, random } = this.#world;
    const close = async (): Promise<void> => undefined;
    const platform: HostPlatform = {
      kernelRelease: '6.1.0',
      readNetFile: machine.readNetFile,
      modifiedAtMs: async () => docker.socketCreatedMs,
      streams: { listen: async (local) => ({ local, close }), connect: () => Promise.reject(new Error('i/o timeout')) },
      datagrams: { bind: async (local) => ({ local, send: nothing, close: nothing }) },
      loopbackProbe: machine.kernel.loopbackProbe,
      dnsSockets: {
        listenTcp: async (host, port) => ({ host, port, close }),
        openUdpSocket: async (_, port, { onPacket }) => {
          this.#onPacket = onPacket;
          return { port, send: nothing, close: async () => (this.#onPacket = undefined) };
        },
      },
    };
    const detect = () =>
      ({
        ipv4: machine.address,
        origin: { kind: 'interface' },
        detail: '',
        reach: 'everyone',
        candidates: [],
      }) as const;
    const context = {
      settings,
      config: settings.config,
      env: {},
      clock,
      random: random.fork(),
      logger,
      metrics,
      problems,
      platform,
      nodeId: hostNode.id,
      files: machine.filesFor(clock),
      processRunner: machine.programsFor(clock),
      engines: [docker.clientFor(clock, this.#exit.signal)],
      probes: {
        clock,
        variables: {},
        readFile: machine.readFile,
        fileExists: async (path: string) => path.startsWith('/sys/fs/cgroup/docker/'),
        interfaces: machine.interfaces,
        hostname: () => hostNode.name,
      },
      telemetry: { system: { resetGauge: nothing } },
      addresses: {
        nodeAddress: machine.address,
        facts: { container: { inContainer: false }, ecsTask: { state: 'absent' }, ecsFile: { state: 'absent' } },
        hostAddress: new HostAddressWatch({ first: detect(), decide: async () => detect(), clock, logger }),
      },
    } as unknown as AgentContext;
    return { ...context, host: createHostModel(context) };
  }

  #assemble(context: AgentContext, firstWriteMs: number): Components {
    const { config, clock, random, logger, addresses } = context;
    const { catalog, isServer, registrator } = this.#world;
    const cacheGeneration = new CacheGeneration({ isEnabled: () => true, canServeReads: () => false });
    const tokens = new AgentTokens({ configured: tokensOf(config), files: undefined, logger });
    const onChange = (): void => local.sync.nodeInfoChanged();
    const nodeMeta = new NodeMeta({ configured: () => ({}), version: '1.8.7', onChange });
    const lookups = isServer ? this.#serverRole(context, firstWriteMs) : this.#clientRole(context);
    const role = { ...lookups, prepare: nothing };
    let gossip = { isStarted: false, isRestoring: false };
    const announce = (change: Partial<typeof gossip>): void => {
      gossip = { ...gossip, ...change };
      if (gossip.isStarted) this.clock.run(() => catalog.announceHost(memberStatus.alive, gossip.isRestoring));
    };
    const membership = {
      memberCount: 2,
      lanKeys: { all: [], onChange: nothing },
      members: () => catalog.members,
      start: () => announce({ isStarted: true }),
      setRestoring: (isRestoring: boolean) => announce({ isRestoring }),
      shutdown: nothing,
    };
    const cluster = { cacheGeneration, tokens, nodeMeta, role, membership } as unknown as ClusterComponents;
    const local = (this.local = assembleLocal(context, cluster));
    const dns = { caller: role.dnsCaller(), token: () => tokens.dns, cacheGeneration, clock, random, logger, metrics };
    const leftOut = ['certificates', 'tokenMonitor', 'addressMonitor', 'coordinateReports', 'cache', 'telemetry'];
    return {
      ...Object.fromEntries([...leftOut, 'http', 'dns', 'watches'].map((name) => [name, absent])),
      ...cluster,
      ...local,
      ...assembleConnectByName(context, cluster, local, dns),
      addresses,
      joins: [],
      ...(registrator === undefined && { deployed: absent, hostReporter: absent }),
      reachabilityMonitor: absent,
      reachabilityWarning: { checkMembers: nothing },
      signals: { isLeaving: false },
      readiness: { startDeadline: nothing, reportWhenJoined: nothing },
      onStarted: () => (this.readyAtMs = clock.monotonicMs()),
    } as unknown as Components;
  }

  #clientRole(context: AgentContext) {
    const { network } = this.#world.catalog;
    const peer = { address: hostAddress, clock: this.clock };
    const lookups = createClientLookups({
      ...context,
      config: () => context.config,
      callServer: network.callerOf(peer),
      pool: { forget: (server) => network.close(peer, server.address) },
      dial: () => Promise.reject(new Error('snapshots are not simulated')),
      memberCount: () => 2,
      onServerUp: nothing,
    });
    const { router, view } = lookups;
    router.addServer(parseConsulServer(serverMember)!);
    return { ...lookups, caller: view, dnsCaller: () => view.dnsCaller(), hasLeader: () => router.health.hasLeader };
  }

  /** The server's state outlives the process, as its Raft log would. */
  #serverRole({ config, clock }: AgentContext, firstWriteMs: number) {
    const { server } = this.#world.catalog;
    const writableAtMs = clock.monotonicMs() + firstWriteMs;
    const caller: NamedCaller = {
      call: async (method, request, signal) => {
        const isWrite = /Register|Deregister|Txn/.test(method);
        await sleep(clock, isWrite ? Math.max(1, writableAtMs - clock.monotonicMs()) : 0, signal);
        const reply = await server.caller.call(method, request, signal);
        await sleep(clock, 0, signal);
        return reply;
      },
    };
    const lookups = createServerLookups({ server, hasLeader: () => true, config, clock });
    const accessorOf = (secret: string): Promise<string> => server.accessorOf(secret);
    return { ...lookups, caller, dnsCaller: () => lookups.dnsCaller(caller), hasLeader: () => true, accessorOf };
  }
}
