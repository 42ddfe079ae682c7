/**
 * Runs the histories of planned containers on a fake engine with a virtual clock, and then serves the agent's HTTP API
 * on loopback. The registrator, the checks, the verdicts, the host report, the server and the API are the real ones.
 */
import type { ContainerRecorder } from '../../../src/agent/deployed/container-recorder.ts';
import { DeployedContainers } from '../../../src/agent/deployed/deployed-containers.ts';
import { ProcessLimits } from '../../../src/agent/deployed/process-limits.ts';
import { buildReport } from '../../../src/agent/host-report/build-report.ts';
import { ContainerList } from '../../../src/agent/host-report/container-list.ts';
import { Timeline } from '../../../src/agent/local/timeline.ts';
import { AgentClient, resolveClientOptions } from '../../../src/api-client/index.ts';
import { decodeShape, encodeShape } from '../../../src/base/codec/index.ts';
import { portolanVersion, portolanVersionTag } from '../../../src/base/lib/index.ts';
import {
  consulMemberProtocol,
  emptyCheckDefinition,
  type Member,
  memberStatus,
  serfHealthCheckId,
} from '../../../src/base/model/index.ts';
import { hostReport } from '../../../src/base/model/wire/index.ts';
import { ownershipOf } from '../../../src/host/registrator/index.ts';
import { type AgentApi, createHttpServer, httpOptionDefaults, type HttpOptions } from '../../../src/http/index.ts';
import { SystemClock } from '../../../src/platform/system-clock.ts';
import { type AgentOnHost, agentOnHost } from '../components/agent-on-host.ts';
import { type Outcome, run } from '../components/cli.ts';
import { hostAddress, silentLogger as logger } from '../components/registrator.ts';
import { silentMetrics as metrics } from '../metrics.ts';
import { SeededRandom } from '../sim/seeded-random.ts';
import { uncached } from '../uncached.ts';
import type { PlannedContainer } from './generate.ts';
import { createRecorder } from '../components/container-recorder.ts';
import { failingCommand, historySeconds, kindOf } from './kinds.ts';

export const nodeName = 'reghost';

export interface MixedContainer extends PlannedContainer {
  /** The full ID. */
  readonly id: string;
  /** The names of its services in the catalog. */
  readonly registeredAs: readonly string[];
}

export interface MixedHost {
  readonly containers: readonly MixedContainer[];
  /** The engine, the clock and the registry of the agent. */
  readonly agent: AgentOnHost;
  /** The `HOST:PORT` of the HTTP API. */
  readonly address: string;
  readonly client: AgentClient;
  /** Runs a command line against the agent. The command finds no Docker daemon. */
  run(argv: readonly string[], env?: NodeJS.ProcessEnv): Promise<Outcome>;
  /** Lets a second pass after a change by the test, and sends the host's report again. */
  settle(): Promise<void>;
  close(): Promise<void>;
}

const member: Member = {
  Name: nodeName,
  Addr: hostAddress,
  Port: 8301,
  Tags: { [portolanVersionTag]: portolanVersion },
  Status: memberStatus.alive,
  ...consulMemberProtocol,
};

const serverTags = { role: 'consul', dc: 'dc1', port: '8300', vsn: '2', build: '1.8.7:portolan' };
const serverMember: Member = { ...member, Name: 'self', Addr: '127.0.0.1', Tags: serverTags };

const agentCheck = {
  Node: nodeName,
  CheckID: serfHealthCheckId,
  Name: 'Serf Health Status',
  Status: 'passing',
  Notes: '',
  Output: 'Agent alive and reachable',
  ServiceID: '',
  ServiceName: '',
  ServiceTags: [],
  Type: '',
  Definition: emptyCheckDefinition,
};

/** @param ui The settings of the web UI, if a browser is to open it. */
export async function startMixedHost(
  planned: readonly PlannedContainer[],
  ui: HttpOptions['ui'] = null,
): Promise<MixedHost> {
  const parts = await assembleAgent();
  const { agent } = parts;
  const { clock, engine, server } = agent;
  // The commands read the system's clock, so the histories end at its current time.
  clock.jumpWall(Date.now() - clock.wallMs() - (historySeconds + 2) * 1000);
  const ids = await runHistories(agent, planned);
  // The virtual clock stands still from now on, so a request must not wait for it.
  engine.latencyMs = 0;
  const settle = async (): Promise<void> => {
    await clock.advance(1000);
    await sendReport(parts);
  };
  await settle();
  const http = createHttpServer({
    caller: server.caller,
    cache: uncached(server.caller),
    agent: agentApiOf(parts),
    options: { ...httpOptionDefaults, datacenter: 'dc1', ui },
    clock: new SystemClock(),
    random: new SeededRandom(1),
    logger,
    metrics,
  });
  const [address = ''] = await http.start([{ kind: 'tcp', host: '127.0.0.1', port: 0 }]);
  const client = new AgentClient(resolveClientOptions({}, { httpAddr: address }), new SystemClock());
  return {
    containers: planned.map((each, index) => ({
      ...each,
      id: ids[index]!,
      registeredAs: servicesOf(agent, ids[index]!),
    })),
    agent,
    address,
    client,
    run: (argv, env) =>
      run(argv, { env: { CONSUL_HTTP_ADDR: address, DOCKER_HOST: 'unix:///no/docker.sock', ...env } }),
    settle,
    async close() {
      client.close();
      await http.stop();
    },
  };
}

function servicesOf({ state }: AgentOnHost, containerId: string): readonly string[] {
  return [...state.services.values()]
    .filter(({ service }) => ownershipOf({ meta: service.Meta ?? {} })?.container === containerId)
    .map(({ service }) => service.Service);
}

const checksOf = ({ state }: AgentOnHost, serviceId: string) =>
  [...state.checkIdsOf(serviceId)].map((id) => state.checks.get(id)!.check);

interface AgentParts {
  readonly agent: AgentOnHost;
  readonly timeline: Timeline;
  readonly exits: ContainerRecorder;
  readonly list: ContainerList;
  readonly deployed: DeployedContainers;
}

async function assembleAgent(): Promise<AgentParts> {
  const agent: AgentOnHost = await agentOnHost(
    {},
    (event) => exits.record(event),
    (event) => timeline.recordLocalEvent(event, agent.state),
  );
  const { clock, registrator } = agent;
  const timeline = new Timeline(clock);
  const exits: ContainerRecorder = createRecorder(clock, {
    registrators: () => [registrator],
    services: () => agent.state.services.values().map(({ service }) => service),
    onChange: (change) => timeline.recordLedgerChange(change),
  });
  const list = new ContainerList(registrator, clock);
  const deployed = new DeployedContainers({
    list: () => list.poll(),
    tracked: () => registrator.trackedContainers(),
    checksOf: (id) => checksOf(agent, id),
    exits,
    processLimits: new ProcessLimits(async () => 0),
    locks: { isHeld: () => false, refresh: async () => {} },
    clock,
    logger,
    metrics,
  });
  deployed.start();
  return { agent, timeline, exits, list, deployed };
}

/** @returns The IDs of the containers. */
async function runHistories({ clock, engine }: AgentOnHost, planned: readonly PlannedContainer[]): Promise<string[]> {
  engine.onExec = (_, { argv }) =>
    argv.join(' ').includes(failingCommand) ? { exitCode: 2, output: '404 Not Found' } : {};
  const ids = planned.map(({ spec, kind }) => {
    const id = engine.create(spec);
    const { begin } = kindOf(kind);
    if (begin === undefined) engine.start(id);
    else begin(engine, id);
    return id;
  });
  for (let second = 1; second <= historySeconds; second++) {
    await clock.advance(1000);
    for (const [index, { kind }] of planned.entries()) kindOf(kind).step?.(engine, ids[index]!, second);
  }
  return ids;
}

async function sendReport({ agent, timeline, exits, list, deployed }: AgentParts): Promise<void> {
  const { caller } = agent.server;
  const node = { Datacenter: 'dc1', Node: nodeName, Address: hostAddress };
  await caller.call('Catalog.Register', { ...node, SkipNodeUpdate: true, Check: agentCheck });
  // The server has no agent, so its node would lack a report.
  await caller.call('Catalog.Deregister', { Datacenter: 'dc1', Node: serverMember.Name });
  await list.renew();
  const events = timeline.read({ since: 0, container: '', withChecks: true });
  const { Report, Decisions } = await buildReport({
    lists: [list],
    exits: exits.current,
    deployed,
    events,
    problems: [],
  });
  const received = decodeShape(hostReport, encodeShape(hostReport, Report));
  await caller.call('Internal.ReportHost', { ...node, Version: portolanVersion, Report: received, Decisions });
}

/** Provides the part of the agent's API that the commands and the pages read. */
function agentApiOf({ agent, timeline, exits, list, deployed }: AgentParts): AgentApi {
  const { state, registrator } = agent;
  const Config = { NodeName: nodeName, Datacenter: 'dc1', Server: false };
  const self = { Config, DebugConfig: { DNSPort: 8600 }, Coord: null, Member: member, Stats: {}, Meta: {} };
  return {
    nodeName,
    datacenter: 'dc1',
    isServer: false,
    timeline,
    registrator: {
      settings: { dockerHosts: [] },
      hostAddress: () => ({ ipv4: hostAddress, source: '-advertise' }),
      engines: [registrator],
      lists: [list],
      exits,
      deployed,
      checks: state,
    },
    self: async () => self,
    problems: () => [],
    connectivityProblems: () => [],
    members: () => [member, serverMember],
    services: () => state.serviceRecords,
    checks: () => state.checkRecords,
    checksOf: (id: string) => checksOf(agent, id),
    onLocalChange: (callback: () => void) => state.onChange(callback),
  } as unknown as AgentApi;
}
