/** A host whose deployed containers pass through a real registrator and the report's wire format. */
import { DeployedContainers } from '../../../../src/agent/deployed/deployed-containers.ts';
import { ProcessLimits } from '../../../../src/agent/deployed/process-limits.ts';
import { ReleaseLocks } from '../../../../src/agent/deployed/release-locks.ts';
import { buildReport } from '../../../../src/agent/host-report/build-report.ts';
import type { ContainerRecorder } from '../../../../src/agent/deployed/container-recorder.ts';
import { ContainerList } from '../../../../src/agent/host-report/container-list.ts';
import { decodeShape, encodeShape } from '../../../../src/base/codec/index.ts';
import type { Metrics } from '../../../../src/base/interfaces/index.ts';
import type { DetailedCheck, HealthCheck, NamedCaller, ReceivedHostReport } from '../../../../src/base/model/index.ts';
import { hostReport } from '../../../../src/base/model/wire/index.ts';
import type { Registrator } from '../../../../src/host/registrator/index.ts';
import { datacenterFindings } from '../../../../src/views/index.ts';
import { deployedLabels } from '../../../helpers/components/deployed-labels.ts';
import { silentLogger } from '../../../helpers/components/registrator.ts';
import { silentMetrics } from '../../../helpers/metrics.ts';
import type { FakeContainerSpec } from '../../../helpers/sim/fake-engine.ts';
import { MemoryFiles } from '../../../helpers/sim/memory-files.ts';
import { createRecorder } from '../../../helpers/components/container-recorder.ts';
import { Host } from '../../host/registrator/reconcile/simulated-host.ts';

export class DeployedHost extends Host {
  readonly files = new MemoryFiles();
  /** The last value of each gauge, by a key such as `failing shop worker`. */
  readonly gauges = new Map<string, number>();
  /** The checks of every registered service. */
  checks: Partial<DetailedCheck>[] = [];
  /** The version of the lock of the project `shop`, if it is held. */
  lockVersion: number | undefined;
  areServersFrozen = false;
  processCount = 1;
  #agent!: { registrator: Registrator; exits: ContainerRecorder; deployed: DeployedContainers; list: ContainerList };

  async startAgent(): Promise<this> {
    const { clock } = this;
    const exits: ContainerRecorder = createRecorder(clock, { files: this.files, registrators: () => [registrator] });
    const registrator = this.boot({}, silentLogger, { onEngineEvent: (event) => exits.record(event) });
    const call = (): Promise<unknown> => {
      const Entries = this.lockVersion ? [{ Name: 'shop-portolan-deployment-dc1', ModifyIndex: this.lockVersion }] : [];
      return this.areServersFrozen ? new Promise(() => {}) : Promise.resolve({ Entries });
    };
    const gauge: Metrics['gauge'] = (name, value, labels = []) =>
      void this.gauges.set([name.at(-1), ...labels.map((label) => label.value)].join(' '), value);
    const list = new ContainerList(registrator, clock);
    const deployed = new DeployedContainers({
      list: () => list.poll(),
      tracked: () => registrator.trackedContainers(),
      checksOf: () => this.checks as HealthCheck[],
      exits,
      processLimits: new ProcessLimits(() => Promise.resolve(this.processCount)),
      locks: new ReleaseLocks({ caller: { call } as NamedCaller, datacenter: 'dc1', token: () => '', clock }),
      clock,
      logger: silentLogger,
      metrics: { ...silentMetrics, gauge },
    });
    deployed.start();
    this.#agent = { registrator, exits, deployed, list };
    await this.settle();
    return this;
  }

  async stopAgent(): Promise<void> {
    this.#agent.deployed.stop();
    await this.#agent.registrator.stop('leave-services');
  }

  /** Starts a service of the project `shop`, and lets it run for the given time. */
  async deploy(service: string, spec: Partial<FakeContainerSpec> = {}, runMs = 180_000): Promise<string> {
    const labels = { ...deployedLabels('shop', service), ...spec.labels };
    const id = this.engine.run({ name: `shop-${service}-1`, ...spec, labels });
    await this.settle(runMs);
    return id;
  }

  /** Returns what the metrics get, which needs no report. It omits the tasks that may have been replaced. */
  failing(): string[] {
    return this.#agent.deployed
      .failing()
      .filter(({ isEndedTask }) => !isEndedTask)
      .map(({ name, taskTemplate = name, condition, services }) => `${taskTemplate} ${condition} [${services.join()}]`);
  }

  async report(node = 'h1'): Promise<ReceivedHostReport> {
    await this.settle();
    const { list, exits, deployed } = this.#agent;
    const building = buildReport({ lists: [list], exits: exits.current, deployed, events: [], problems: [] });
    await this.settle(1_100);
    const report = decodeShape(hostReport, encodeShape(hostReport, (await building).Report));
    return { ...report, node, status: 'alive', ageMs: 0 };
  }

  /** Returns the severity and the code of what `doctor -cluster` finds. */
  async findings(): Promise<string[]> {
    const findings = datacenterFindings([], [await this.report()], this.clock.wallMs());
    return findings.map(({ severity, code }) => `${severity} ${code}`);
  }
}
