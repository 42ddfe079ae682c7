/**
 * A cluster of three built agents with ACLs, for browser tests and screenshots. Each agent has its own address and a
 * mock Docker engine. An HTTP server at each published port responds to the container's real health check.
 */
import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { BrowserContext, Page } from 'playwright-core';
import type { HealthCheck } from '../../../src/base/model/index.ts';
import { TestAgent } from '../../helpers/agents/test-agent.ts';
import { freePorts } from '../../helpers/free-ports.mjs';
import { MockEcsAgent } from '../../helpers/mocks/mock-ecs-agent.ts';
import { MockEngine } from '../../helpers/mocks/mock-engine.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { sampleLogs, type StackContainer, stackContainers } from './containers.ts';

export const stackToken = '6f0c1c1e-3ba0-4a1c-9d5b-8d2a7c1a9b11';
/** The time limit of each start-up step on a busy machine, in ms. */
const startTimeoutMs = 90_000;

interface StackNode {
  readonly name: string;
  readonly address: string;
  /** The base URL of the HTTP API. All nodes use the same port. */
  readonly url: string;
  readonly agent: TestAgent;
  readonly engine: MockEngine;
}

export class Stack {
  readonly nodes: StackNode[] = [];
  readonly #servers: Server[] = [];
  readonly #health = new Map<string, readonly [status: number, body: string]>();
  readonly #hasOwnNetwork: boolean;
  /** A mock of the Amazon ECS container agent. Portolan polls it because some containers have ECS labels. */
  #ecsAgent: MockEcsAgent | undefined;

  private constructor(hasOwnNetwork: boolean) {
    this.#hasOwnNetwork = hasOwnNetwork;
  }

  /**
   * Starts the stack. By default, the agents use loopback addresses and free ports.
   * @param addresses Three addresses for the agents. The process must have its own network namespace, so that the
   * standard ports are free.
   */
  static async start(addresses?: readonly string[], containers = stackContainers): Promise<Stack> {
    const stack = new Stack(addresses !== undefined);
    try {
      await stack.#startAgents(addresses ?? ['127.0.0.11', '127.0.0.12', '127.0.0.13']);
      for (const container of containers) await stack.run(container);
      await stack.#waitForChecks();
    } catch (error) {
      await stack.close();
      throw error;
    }
    return stack;
  }

  async close(): Promise<void> {
    for (const { agent, engine } of this.nodes) {
      await agent.close();
      await engine.close();
    }
    await this.#ecsAgent?.close();
    for (const server of this.#servers) server.close().closeAllConnections();
  }

  async run(container: StackContainer, logs = sampleLogs): Promise<void> {
    const { node, name, image, port, published, labels, health = [200, 'OK'] } = container;
    const { address, engine } = this.nodes[node]!;
    this.#health.set(name, health);
    const ports = { [port]: published === null ? null : await this.#listen(name, address, published) };
    const common = { SERVICE_TOKEN: 'containers', SERVICE_CHECK_INTERVAL: '2s' };
    engine.run({ name, image, ports, labels: { ...common, ...labels }, logs });
  }

  /** Sets the response to the HTTP check of a container. */
  setHealth(container: string, status: number, body: string): void {
    this.#health.set(container, [status, body]);
  }

  /** Sends a request to the first node with the management token. @throws Error for an error response. */
  async api<T>(method: string, path: string, body?: unknown): Promise<T> {
    const init = { method, headers: { 'X-Consul-Token': stackToken }, body: body ? JSON.stringify(body) : null };
    const response = await fetch(`${this.nodes[0]!.url}${path}`, init);
    const text = await response.text();
    if (!response.ok) throw new Error(`${method} ${path}: ${response.status} ${text}`);
    return (text === '' ? undefined : JSON.parse(text)) as T;
  }

  /** Starts the health endpoint of a container and returns its port binding. */
  async #listen(container: string, address: string, port: number): Promise<string> {
    const server = createServer((_, response) => {
      const [status, body] = this.#health.get(container)!;
      response.writeHead(status).end(body);
    });
    this.#servers.push(server);
    await once(server.listen(this.#hasOwnNetwork ? port : 0, address), 'listening');
    return `${this.#hasOwnNetwork ? '0.0.0.0' : address}:${(server.address() as AddressInfo).port}`;
  }

  async #startAgents(addresses: readonly string[]): Promise<void> {
    const [http, dns, server, lan] = this.#hasOwnNetwork ? [8500, 8600, 8300, 8301] : await freePorts(4);
    this.#ecsAgent = await MockEcsAgent.start();
    for (const [index, address] of addresses.entries()) {
      const name = `host-${index + 1}`;
      const engine = await MockEngine.start();
      engine.id = `engine-${index + 1}`;
      const dnsToken = this.#hasOwnNetwork ? { dns: stackToken } : {};
      const config = {
        node_name: name,
        bind_addr: address,
        client_addr: address,
        ports: { http, dns, server, serf_lan: lan, serf_wan: -1 },
        bootstrap: false,
        bootstrap_expect: addresses.length,
        retry_join: addresses.map((each) => `${each}:${lan}`),
        retry_interval: '1s',
        performance: { raft_multiplier: 2 },
        ui: true,
        // One network namespace has room for the kernel rules of only one agent.
        virtual_addresses: { enabled: this.#hasOwnNetwork && index === 0 },
        primary_datacenter: 'dc1',
        acl: { enabled: true, default_policy: 'deny', tokens: { master: stackToken, agent: stackToken, ...dnsToken } },
        registrator: {
          enabled: true,
          ip: this.#hasOwnNetwork ? address : '',
          hostname: name,
          loopback: !this.#hasOwnNetwork,
          default_check: 'tcp',
          expose_logs: true,
          tags_from_labels: ['traefik.'],
          tokens: { containers: stackToken },
        },
      };
      const env = { DOCKER_HOST: engine.host, PORTOLAN_ECS_AGENT_URL: this.#ecsAgent.url };
      const agent = await TestAgent.create({ config, env });
      this.nodes.push({ name, address, url: `http://${address}:${http}`, agent, engine });
      agent.launch();
    }
    const hasAllNodes = async (): Promise<boolean> =>
      (await this.api<readonly unknown[]>('GET', '/v1/catalog/service/consul').catch(() => [])).length === 3;
    await waitUntil(() => `three servers\n${this.nodes[0]!.agent.log}`, hasAllNodes, startTimeoutMs);
  }

  /**
   * Waits until the catalog has a check result for every container that publishes a port. One of these containers has
   * no check and is not counted.
   */
  async #waitForChecks(): Promise<void> {
    const expected = stackContainers.filter(({ published }) => published !== null).length - 1;
    const hasResults = async (): Promise<boolean> => {
      const checks = await this.api<readonly HealthCheck[]>('GET', '/v1/health/state/any');
      return checks.filter(({ ServiceID, Output }) => ServiceID !== '' && Output !== '').length >= expected;
    };
    await waitUntil(() => `all check results\n${this.nodes[0]!.agent.log}`, hasResults, startTimeoutMs);
  }
}

/** Gives each page that loads from now on the management token, on every node. */
export async function useStackToken(target: Page | BrowserContext): Promise<void> {
  await target.addInitScript(`sessionStorage.setItem('portolan-token', '${stackToken}')`);
}
