/** Performs each deployment on both sides, and reports every difference as a soft failure of the test. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import type { Release } from '../../calls-by-name/releases.ts';
import type { Machine } from '../../production/machine.ts';
import type { Registry } from '../registry.ts';
import type { TwoHosts } from '../two-hosts.ts';
import { imageOf, initialServices, type Project, type Service, type Services } from './application.ts';
import { ClusterSide } from './cluster-side.ts';
import type { Deployment } from './deployment.ts';
import type { HookLog } from './hook-log.ts';
import { type Instance, observe } from './observation.ts';
import { omittedHooks, PlainSide } from './plain-side.ts';

export interface Fixture {
  readonly cluster: TwoHosts;
  readonly release: Release;
  readonly plainHost: Machine;
  readonly registry: Registry;
  readonly hookLog: HookLog;
}

/** How many characters from the end of a command's output a failure shows. They hold the plan and the error. */
const outputLengthMax = 2500;

export class Comparison {
  /** A change edits these, and then calls `deploy`. */
  services: Services;
  readonly repository: string;
  readonly #fixture: Fixture;
  readonly #project: Project;
  readonly #plain: PlainSide;
  readonly #cluster: ClusterSide;
  #previous: Services;
  #instances: readonly Instance[] = [];
  #differences: readonly string[] = [];
  #deployments = 0;
  #versions = 0;

  constructor(fixture: Fixture, name: string, [front, back]: readonly Machine[]) {
    const { cluster, release, plainHost, registry, hookLog } = fixture;
    this.#fixture = fixture;
    this.#project = { name, hookAddress: hookLog.address };
    const shared = { project: this.#project, login: registry.login };
    this.#plain = new PlainSide({ ...shared, host: plainHost, directory: cluster.createDirectory(`${name}-plain`) });
    const { workstation } = cluster;
    this.#cluster = new ClusterSide({ ...shared, workstation, release, directory: cluster.createDirectory(name) });
    this.repository = `${registry.address}/${name}`;
    this.services = initialServices(this.repository, front!.address, back!.address);
    this.#previous = structuredClone(this.services);
  }

  newVersion(): string {
    return `v${++this.#versions}`;
  }

  /** Pushes a new image under the service's present tag. */
  push(service: Service, version = this.newVersion()): Promise<void> {
    return this.#fixture.registry.push(imageOf(service), version);
  }

  async deploy(change: string, deployment: Deployment = {}): Promise<void> {
    const { failure, prints = [] } = deployment;
    const title = `Deployment ${++this.#deployments} (${change})`;
    const [plain, { code, output }] = await Promise.all([
      this.#plain.deploy(this.services, this.#previous, deployment),
      this.#cluster.deploy(this.services, deployment),
    ]);
    expect(plain.code !== 0, `${title} on the plain host:\n${plain.output}`).toBe(failure !== undefined);

    const differences = await this.#compareContainers(deployment);
    const faults = [
      ...(code === (failure ? 1 : 0) ? [] : [`the exit code is ${code}`]),
      ...prints.filter((text) => !output.includes(text)).map((text) => `the output lacks "${text}"`),
      // A lasting difference is reported only for the deployment that has caused it.
      ...differences.filter((text) => !this.#differences.includes(text)),
    ];
    expect.soft(faults, `${title}:\n${output.slice(-outputLengthMax)}`).toEqual([]);
    this.#differences = differences;
    if (failure === 'refusal' || failure === 'return') this.services = this.#previous;
    this.keepEdits();
    await this.#writeRows();
  }

  /** Makes the present files those with which the series continues after a refusal or a return. */
  keepEdits(): void {
    this.#previous = structuredClone(this.services);
  }

  async #compareContainers({ failure, brokenService }: Deployment): Promise<readonly string[]> {
    const { cluster, plainHost, hookLog } = this.#fixture;
    const before = this.#instances;
    this.#instances = await observe(this.#project.name, [plainHost, ...cluster.hosts]);
    const hooks = await hookLog.take();
    const stateOf = ({ host, service, id, startedAt, properties }: Instance): Record<string, string> => {
      // Compose must replace the service to return, whereas the cluster may never have stopped it.
      if (service === brokenService) return properties;
      const hasKeptRunning = before.some((each) => each.id === id && each.startedAt === startedAt);
      const own = hooks.filter((each) => each.host === host.address && each.service === service);
      const names = own.map(({ hook }) => hook);
      const predecessor = before.find((each) => each.host === host && each.service === service && each.id !== id);
      if (host === plainHost && predecessor) names.push(...omittedHooks(this.services[service]!, predecessor, names));
      return { ...properties, restarted: String(!hasKeptRunning), hooks: names.sort().join(' ') };
    };

    const differences = new Set<string>();
    for (const [name, { hosts }] of Object.entries(this.services)) {
      const instances = this.#instances.filter(({ service }) => service === name);
      const model = instances.find(({ host }) => host === plainHost);
      const replicas = instances.filter(({ host }) => host !== plainHost);
      const mustRun = failure !== 'no return' || name !== brokenService;
      expect(model !== undefined, `whether ${name} runs on the plain host`).toBe(mustRun);
      const [found, wanted] = [replicas.map(({ host }) => host.address).join(), mustRun ? hosts.toSorted().join() : ''];
      if (found !== wanted) differences.add(`${name} runs on [${found}] instead of [${wanted}]`);
      if (new Set(replicas.map(({ buildId }) => buildId)).size > 1)
        differences.add(`the replicas of ${name} have different build IDs`);
      for (const [key, expected] of Object.entries(model ? stateOf(model) : {})) {
        for (const actual of replicas.map((replica) => stateOf(replica)[key]))
          if (actual !== expected) differences.add(`${name}, ${key}: "${actual}", but "${expected}" with Compose`);
      }
    }
    return [...differences];
  }

  /** Adds data to each service that runs on both sides. All later deployments must keep it. */
  async #writeRows(): Promise<void> {
    const write = async ({ host, service, id }: Instance): Promise<void> => {
      const data = this.services[service]?.data;
      if (!data || !this.#instances.some((other) => other.service === service && other.host !== host)) return;
      const row = `row-${this.#deployments}`;
      await host.docker('exec', id, 'touch', `/data/${row}`);
      // The later rows are found beside the first one, so their location needs no test.
      if (this.#deployments > 1 || host === this.#fixture.plainHost) return;
      const root = await host.docker('info', '--format={{.DockerRootDir}}');
      const path = join(root, 'portolan-data', this.#project.name, data, row);
      expect.soft(existsSync(path), `whether ${path} exists`).toBe(true);
    };
    await Promise.all(this.#instances.map(write));
  }
}
