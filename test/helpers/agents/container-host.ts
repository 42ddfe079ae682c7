/** Runs the built agent with a mock engine, and provides the queries that the container tests share. */
import type { HealthCheck, NodeService } from '../../../src/base/model/index.ts';
import type { ContainerExplanation } from '../../../src/host/registrator/index.ts';
import { type MockContainer, MockEngine } from '../mocks/mock-engine.ts';
import { waitUntil } from '../wait.ts';
import { TestAgent, type TestAgentOptions } from './test-agent.ts';

/** The host address under which published ports are registered. It is in the range reserved for documentation. */
export const hostAddress = '192.0.2.10';
export const registratorConfig = { enabled: true, ip: hostAddress, hostname: 'host' };

export class ContainerHost {
  readonly engine: MockEngine;
  readonly agent: TestAgent;
  #markers = 0;

  private constructor(engine: MockEngine, agent: TestAgent) {
    this.engine = engine;
    this.agent = agent;
  }

  static async start(options: TestAgentOptions = {}): Promise<ContainerHost> {
    const engine = await MockEngine.start();
    try {
      const config = { registrator: registratorConfig, ...options.config };
      const env = { ...options.env, DOCKER_HOST: engine.host };
      return new ContainerHost(engine, await TestAgent.start({ ...options, config, env }));
    } catch (error) {
      await engine.close();
      throw error;
    }
  }

  async close(): Promise<void> {
    await this.agent.close();
    await this.engine.close();
  }

  async services(): Promise<Record<string, NodeService>> {
    return (await this.agent.get('/v1/agent/services')).json as Record<string, NodeService>;
  }

  async checks(): Promise<Record<string, HealthCheck>> {
    return (await this.agent.get('/v1/agent/checks')).json as Record<string, HealthCheck>;
  }

  async explain(name: string): Promise<ContainerExplanation> {
    const { json } = await this.agent.get(`/v1/agent/registrator/${name}`);
    return (json as { engines: { containers: ContainerExplanation[] }[] }).engines[0]!.containers[0]!;
  }

  /** Starts a container and waits until the service with this ID belongs to it. */
  async register(serviceId: string, container: MockContainer): Promise<NodeService> {
    const id = this.engine.run(container);
    return waitUntil(`service ${serviceId}`, async () => {
      const service = (await this.agent.get(`/v1/agent/service/${serviceId}`)).json as NodeService | undefined;
      return service?.Meta?.['portolan-container'] === id && service;
    });
  }

  /**
   * Waits until the agent has received all earlier engine events. Events arrive in order, so it starts a marker
   * container and waits for that container's registration.
   */
  async settle(): Promise<void> {
    const name = `marker-${this.#markers++}`;
    await this.register(name, { name, ports: { 80: 9 }, labels: { SERVICE_ID: name } });
    this.engine.remove(name);
    await waitUntil(
      'the marker to be deregistered',
      async () => (await this.agent.get(`/v1/agent/service/${name}`)).status === 404,
    );
  }
}
