/** Connects every reader of a verdict to one container. The registrator, the checks and the assessment are the real ones. */
import { DeployedContainers } from '../../../../src/agent/deployed/deployed-containers.ts';
import { ProcessLimits } from '../../../../src/agent/deployed/process-limits.ts';
import { buildReport } from '../../../../src/agent/host-report/build-report.ts';
import type { ContainerRecorder } from '../../../../src/agent/deployed/container-recorder.ts';
import { ContainerList } from '../../../../src/agent/host-report/container-list.ts';
import type { AgentClient } from '../../../../src/api-client/index.ts';
import { decodeShape, encodeShape } from '../../../../src/base/codec/index.ts';
import type { Metrics } from '../../../../src/base/interfaces/index.ts';
import type { HealthCheck, ReceivedHostReport } from '../../../../src/base/model/index.ts';
import { hostReport } from '../../../../src/base/model/wire/index.ts';
import { allPassing, fetchHost, toVerdictRows } from '../../../../src/cli/host-view/index.ts';
import { awaitReadiness, type Readiness } from '../../../../src/cli/shared/containers/readiness.ts';
import { type Condition, planListing, type Tolerance } from '../../../../src/deployment/index.ts';
import { datacenterFindings, deployedServicesOf, summarizeHost } from '../../../../src/views/index.ts';
import { deployedLabels } from '../../../helpers/components/deployed-labels.ts';
import { silentLogger as logger } from '../../../helpers/components/registrator.ts';
import { silentMetrics } from '../../../helpers/metrics.ts';
import type { FakeContainerSpec } from '../../../helpers/sim/fake-engine.ts';
import { onHosts, plan, reportOf, requestOf, type Sample, verify } from '../../deployment/sample.ts';
import { createRecorder } from '../../../helpers/components/container-recorder.ts';
import { type AgentOnHost, agentOnHost } from '../../../helpers/components/agent-on-host.ts';

const name = 'shop-app-1';
/** The default timeout of a deployment's wait, in ms. */
const waitMs = 120_000;

/** A service of a Compose file. */
export interface Definition {
  readonly restart?: string;
  readonly ports?: readonly { readonly target: number }[];
  readonly labels?: Readonly<Record<string, string>>;
  readonly environment?: Readonly<Record<string, string>>;
}

export class Readers {
  host!: AgentOnHost;
  id = '';
  /** The last value of each gauge, by the last word of its name. */
  readonly gauges = new Map<string, number>();
  #definition: Definition = {};
  #agent!: { exits: ContainerRecorder; deployed: DeployedContainers; list: ContainerList };
  readonly client = {
    endpoint: 'http://localhost',
    json: (_: string, path: string) => this.#respond(path),
  } as AgentClient;

  static async create(
    definition: Definition,
    spec: Partial<FakeContainerSpec> = {},
    labelSelector: readonly string[] = [],
  ): Promise<Readers> {
    const { restart = 'no', ports, labels, environment = {} } = definition;
    const readers = new Readers();
    readers.#definition = definition;
    readers.host = await agentOnHost({ labelSelector }, (event) => readers.#agent.exits.record(event));
    readers.#startAgent();
    readers.id = readers.host.engine.run({
      name,
      restartPolicy: { Name: restart },
      labels: { ...deployedLabels('shop', 'app'), ...labels },
      env: Object.entries(environment).map((entry) => entry.join('=')),
      ...(ports && { published: { '80/tcp': [{ HostIp: '', HostPort: '8080' }] } }),
      ...spec,
    });
    return readers;
  }

  async restartAgent(): Promise<void> {
    this.#agent.deployed.stop();
    await this.host.restartRegistrator();
    this.#startAgent();
  }

  /** Returns the result of the wait for the new container. */
  deploy(): Promise<Readiness> {
    return this.#runWait(plan({ services: this.#services }).steps);
  }

  /** Plans the unchanged file, and runs the waits of that plan and of its verification. */
  async deployAgain(): Promise<{ readonly succeeds: boolean; readonly warning: string }> {
    const planned = plan(await this.#sample());
    if (planned.steps.length === 0) return { succeeds: true, warning: planned.warning };
    let readiness = await this.#runWait(planned.steps);
    if (readiness.word === 'ready') {
      const { steps } = verify(await this.#sample());
      if (steps.length > 0) readiness = await this.#runWait(steps);
    }
    return { succeeds: readiness.word === 'ready', warning: planned.warning + (readiness.warning ?? '') };
  }

  async report(): Promise<ReceivedHostReport> {
    const { list, exits, deployed } = this.#agent;
    const { Report } = await this.finish(
      buildReport({ lists: [list], exits: exits.current, deployed, events: [], problems: [] }),
    );
    return { ...decodeShape(hostReport, encodeShape(hostReport, Report)), node: 'a', status: 'alive', ageMs: 0 };
  }

  fetchHost(): ReturnType<typeof fetchHost> {
    return this.finish(fetchHost(this.client));
  }

  /** Returns the state that each reader shows, and whether each one reports a failure. */
  async ask() {
    const report = await this.report();
    const host = await this.fetchHost();
    const sample = await this.#sample();
    const listing = planListing(reportOf(sample), { ...requestOf(sample), only: [] }, ([row]) => JSON.stringify(row));
    const { state, notes } = JSON.parse(listing.steps[0]![1] as string);
    const replica = deployedServicesOf([report])[0]!.replicas[0]!;
    const findings = datacenterFindings(this.instances(), [report], this.host.clock.wallMs());
    return {
      notes,
      states: {
        ps: host.deployed[0]!.state,
        appPs: state,
        ui: replica.row.state,
        report: report.containers[0]!.verdict!.state,
      },
      fails: {
        ps: !allPassing(host, undefined),
        psSummary: /failing|critical/.test(summarizeHost(host.view, true)),
        doctor: findings.some(({ severity }) => severity === 'critical'),
        ui: replica.state === 'critical',
        metric: this.gauges.get('failing') === 1,
        planner: !/(unchanged|run again)$/.test(plan(sample).actions[0]!),
      },
    };
  }

  #startAgent(): void {
    const { clock, registrator } = this.host;
    const tracked = () => registrator.trackedContainers();
    const exits = createRecorder(clock, {
      registrators: () => [registrator],
      services: () => this.instances().map(({ Service }) => Service),
    });
    const list = new ContainerList(registrator, clock);
    const gauge: Metrics['gauge'] = (key, value) => void this.gauges.set(key.at(-1)!, value);
    const deployed = new DeployedContainers({
      list: () => list.poll(),
      tracked,
      checksOf: (id) => this.host.state.detailedChecksOf(id),
      exits,
      processLimits: new ProcessLimits(async () => 0),
      locks: { isHeld: () => false, refresh: async () => {} },
      clock,
      logger,
      metrics: { ...silentMetrics, gauge },
    });
    deployed.start();
    this.#agent = { exits, deployed, list };
  }

  get #services(): Sample['services'] {
    return { app: { ...onHosts('a'), ...this.#definition } };
  }

  async #sample(): Promise<Sample> {
    const rows = toVerdictRows(await this.fetchHost());
    const { State: state = {}, RestartCount: restartCount = 0 } = this.host.engine.inspectNow(this.id);
    const container = {
      name,
      status: state.Status!,
      exitCode: state.ExitCode!,
      health: state.Health?.Status,
      restartCount,
    };
    return {
      services: this.#services,
      running: { a: [container] },
      sections: { version: '5', 'services a': JSON.stringify(rows) },
    };
  }

  #runWait(steps: readonly string[]): Promise<Readiness> {
    const argumentsOf = (kind: string): string[] =>
      steps
        .find((step) => step.startsWith(`${kind} `))
        ?.split(' ')
        .slice(1) ?? [];
    const [condition, seconds] = argumentsOf('await');
    const tolerance = argumentsOf('tolerate')[0] as Tolerance | undefined;
    const requirement = { condition: condition as Condition, stableMs: 1000 * Number(seconds), tolerance };
    return this.finish(awaitReadiness(this.client, this.host.clock, [name], requirement, waitMs));
  }

  #checks(): HealthCheck[] {
    return [...this.host.state.checks.values()].map(({ check }) => check);
  }

  instances() {
    return [...this.host.state.services.values()].map(({ service }) => ({
      Node: { Node: 'a', Address: '' },
      Service: service,
      Checks: this.#checks().filter(({ ServiceID }) => ServiceID === service.ID),
    }));
  }

  async #respond(path: string): Promise<unknown> {
    const { registrator } = this.host;
    const { deployed, list } = this.#agent;
    if (path.startsWith('/v1/health/')) return this.instances();
    switch (path.replace('/v1/agent/', '')) {
      case 'self':
        return { Config: {}, DebugConfig: {}, Member: {} };
      case 'services':
        return this.instances().map(({ Service }) => Service);
      case 'checks':
        return this.#checks();
      case 'registrator': {
        const all = await list.renew();
        return {
          deployed: await deployed.update(all),
          checks: this.host.state.reportedChecks(),
          engines: [{ status: registrator.status(), containers: deployed.withVerdicts(all) }],
        };
      }
      case `registrator/${name}`: {
        const { containers } = await registrator.explain(name, { isFresh: true });
        return {
          engines: [{ containers: deployed.withVerdicts(containers) }],
          checks: this.host.state.reportedChecks(),
        };
      }
      default:
        return undefined;
    }
  }

  async finish<T>(work: Promise<T>): Promise<T> {
    let isDone = false;
    const result = work.finally(() => (isDone = true));
    await this.host.clock.advanceUntil(() => isDone, 2 * waitMs);
    return result;
  }
}
