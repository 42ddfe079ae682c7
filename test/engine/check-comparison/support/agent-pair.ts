/** Applies each action to Portolan and to Consul. Their states are sampled during every wait. */
import { setTimeout as sleep } from 'node:timers/promises';
import { startEngine, type TestEngine } from '../../../helpers/engine/dockerd.ts';
import { waitUntil } from '../../../helpers/wait.ts';
import { ComparedAgent } from './compared-agent.ts';
import type { CheckDefinition, State } from './expectations.ts';
import type { TargetHost } from './target-host.ts';

/** The timeout of a wait, in ms. It only detects a hang. */
const waitLimitMs = 120_000;
/** The default interval of the checks, in ms. A wrong result stays visible for this long. */
const intervalMs = 2000;
/** The shortest time between two samples, in ms. More samples would cost more CPU time than the checks. */
const samplePauseMs = 300;
/** How long the services are observed for an unexpected change, in ms. Every check is due in this time. */
const observationMs = intervalMs + 500;

export class AgentPair {
  readonly portolan: ComparedAgent;
  readonly consul: ComparedAgent;
  readonly both: readonly ComparedAgent[];
  readonly #host: TargetHost;
  readonly #serviceIds = new Set<string>();
  #docker: TestEngine | undefined;

  constructor(host: TargetHost) {
    this.#host = host;
    this.portolan = new ComparedAgent('portolan', host);
    this.consul = new ComparedAgent('consul', host);
    this.both = [this.portolan, this.consul];
  }

  async start(env: NodeJS.ProcessEnv = {}, keys: object = {}): Promise<void> {
    await this.#host.waitForResolver();
    await Promise.all(this.both.map((agent) => agent.start(env, keys)));
  }

  /** Starts a Docker daemon, and then the agents. */
  async startWithDocker(): Promise<TestEngine> {
    this.#docker = await startEngine({ own: true, liveRestore: true });
    await this.start({ DOCKER_HOST: this.#docker.host });
    return this.#docker;
  }

  async kill(): Promise<void> {
    await Promise.all(this.both.map((agent) => agent.kill()));
  }

  async close(): Promise<void> {
    await this.kill();
    await this.#docker?.close();
  }

  async put(path: string, body?: object): Promise<void> {
    await Promise.all(this.both.map((agent) => agent.request('PUT', path, body)));
  }

  /** Registers a service with one check through the API. */
  async register(id: string, check: CheckDefinition): Promise<void> {
    await this.put('/v1/agent/service/register', { Name: id, Check: withDefaults(check) });
    this.#serviceIds.add(id);
  }

  /** Removes a service, and ends its history. */
  async deregister(id: string): Promise<void> {
    this.#serviceIds.delete(id);
    await this.put(`/v1/agent/service/deregister/${id}`);
  }

  /** Replaces the services of the configuration file, and reloads it. */
  async reload(checksById: Readonly<Record<string, readonly CheckDefinition[]>>): Promise<void> {
    const services = Object.entries(checksById).map(([name, checks]) => ({ name, checks: checks.map(inFileFormat) }));
    for (const agent of this.both) agent.configure({ services });
    await this.put('/v1/agent/reload');
    for (const { name } of services) this.#serviceIds.add(name);
  }

  async waitUntil(what: string, condition: () => boolean | Promise<boolean>): Promise<void> {
    await waitUntil(
      () => [what, ...[...this.#serviceIds].map((id) => this.describe(id))].join('\n'),
      async () => {
        await Promise.all(this.both.map((agent) => agent.sample(this.#serviceIds)));
        return (await condition()) || sleep(samplePauseMs, false);
      },
      waitLimitMs,
    );
  }

  waitForState(state: State, ids: readonly string[], agents = this.both): Promise<void> {
    return this.waitUntil(`${ids.join(', ')} to be ${state}`, () =>
      agents.every((agent) => ids.every((id) => agent.latest(id).state === state)),
    );
  }

  waitForResults(ids = [...this.#serviceIds], agents = this.both): Promise<void> {
    return this.waitUntil('the first results', () =>
      agents.every((agent) => ids.every((id) => agent.latest(id).state !== 'unchecked')),
    );
  }

  /** Waits until DNS has exactly the services that are passing or have a warning. */
  async waitForDns(): Promise<void> {
    for (const agent of this.both) {
      const agrees = async (id: string): Promise<boolean> =>
        (await agent.isInDns(id)) === ['passing', 'warning'].includes(agent.latest(id).state);
      await this.waitUntil(`DNS to agree with the checks in ${agent.kind}`, async () =>
        (await Promise.all([...this.#serviceIds].map(agrees))).every(Boolean),
      );
    }
  }

  /** Gives an unexpected change time to appear. An expected change needs a wait for its state instead. */
  observe(durationMs = observationMs): Promise<void> {
    const endMs = performance.now() + durationMs;
    return this.waitUntil('the end of the observation', () => performance.now() >= endMs);
  }

  /** Returns the service's states and outputs, for a failure message. */
  describe(id: string): string {
    const lines = this.both.flatMap((agent) =>
      agent.historyOf(id).map(({ state, output }) => `  ${agent.kind}: ${state} ${JSON.stringify(output)}\n`),
    );
    return `${id}\n${lines.join('')}`;
  }
}

function withDefaults(check: CheckDefinition): CheckDefinition {
  if ('TTL' in check || 'AliasService' in check) return check;
  return { Interval: `${intervalMs}ms`, Timeout: '1m', ...check };
}

/** Converts keys that consist of one word. */
function inFileFormat(check: CheckDefinition): object {
  return Object.fromEntries(Object.entries(withDefaults(check)).map(([key, value]) => [key.toLowerCase(), value]));
}
