/** Runs the built agent beside its own Docker daemon, and opens its web UI. Each test starts with an empty host. */
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { connect, createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Browser, Locator, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, beforeEach, expect } from 'vitest';
import { TestAgent } from '../helpers/agents/test-agent.ts';
import { type Outcome, run } from '../helpers/components/cli.ts';
import { engineSkipReason, startEngine, type TestEngine } from '../helpers/engine/dockerd.ts';
import { browserSkipReason, openBrowser, openPage } from './support.ts';

export const cannotRun = (browserSkipReason() ?? engineSkipReason({ own: true })) !== undefined;

export class DockerHost {
  engine!: TestEngine;
  agent!: TestAgent;
  page!: Page;
  #browser: Browser | undefined;
  #pageErrors: string[] = [];
  #directory = '';
  readonly #connections = new Set<Socket>();
  /** The agent reaches Docker through this server, so that a test can disconnect it while the containers run. */
  readonly #proxy = createServer({ allowHalfOpen: true }, (client) => {
    const daemon = connect({ path: this.engine.host.replace('unix://', ''), allowHalfOpen: true });
    for (const socket of [client, daemon]) {
      this.#connections.add(socket);
      socket.on('error', () => [client, daemon].forEach((each) => each.destroy()));
      socket.on('close', () => this.#connections.delete(socket));
    }
    client.pipe(daemon).pipe(client);
  });

  /** Registers the hooks of the current suite. */
  constructor() {
    beforeAll(async () => {
      this.engine = await startEngine({ own: true });
      this.#directory = await mkdtemp(join(tmpdir(), 'portolan-proxy-'));
      this.#browser = await openBrowser();
    }, 300_000);
    beforeEach(async () => {
      await this.connect();
      this.agent = await TestAgent.start({ config: this.#config, env: { DOCKER_HOST: `unix://${this.#socketPath}` } });
      ({ page: this.page, pageErrors: this.#pageErrors } = await openPage(this.#browser!));
    });
    afterEach(async () => {
      await this.page.close();
      await this.agent.close();
      await this.disconnect();
      const ids = (await this.engine.docker('ps', '-aq')).split('\n').filter(Boolean);
      if (ids.length > 0) await this.engine.docker('rm', '-f', ...ids);
      expect(this.#pageErrors).toEqual([]);
    });
    afterAll(async () => {
      await this.#browser?.close();
      await this.engine?.close();
      await rm(this.#directory, { recursive: true, force: true });
    });
  }

  get #config(): object {
    return { node_name: 'host', ui: true, registrator: { enabled: true, ip: this.engine.hostAddress } };
  }

  get #socketPath(): string {
    return join(this.#directory, 'docker.sock');
  }

  get details(): Locator {
    return this.page.getByRole('complementary', { name: 'Details' });
  }

  async restartWith(config: object): Promise<void> {
    this.agent.configure({ ...this.#config, ...config });
    await this.agent.restart();
  }

  async connect(): Promise<void> {
    await once(this.#proxy.listen(this.#socketPath), 'listening');
  }

  async disconnect(): Promise<void> {
    const closed = once(this.#proxy.close(), 'close');
    for (const socket of this.#connections) socket.destroy();
    await closed;
  }

  /** @param path The part of the URL after the datacenter. */
  async open(path = 'nodes/host'): Promise<void> {
    await this.page.goto(`http://127.0.0.1:${this.agent.ports.http}/ui/dc1/${path}`);
  }

  row(text: string | RegExp): Locator {
    return this.page.getByRole('row').filter({ hasText: text });
  }

  cli(...argv: string[]): Promise<Outcome> {
    return run(argv, {
      env: { CONSUL_HTTP_ADDR: `127.0.0.1:${this.agent.ports.http}`, DOCKER_HOST: this.engine.host },
    });
  }

  async isInDns(service: string): Promise<boolean> {
    return ((await this.agent.dns(`${service}.service.consul`, 'SRV')).answers ?? []).length > 0;
  }

  /** Starts the container `NAME-1` with the service `NAME`, and waits for its registration. {@link crash} ends it. */
  async serve(name: string, ...options: string[]): Promise<void> {
    const program =
      'trap "exit 0" TERM; httpd -f -p 80 -h /www & echo $! >/pid; until [ -e /crash ]; do sleep 0.2; done; exit 3';
    const labels = ['-l', `SERVICE_NAME=${name}`, '-l', `SERVICE_ID=${name}`];
    await this.engine.run(`--name=${name}-1`, '-p', '80', ...labels, ...options, 'acme/one', 'sh', '-c', program);
    await expect.poll(async () => (await this.agent.get(`/v1/agent/service/${name}`)).status).toBe(200);
  }

  /** Ends the web server, and leaves the container running. */
  async killServer(name: string): Promise<void> {
    await this.engine.docker('exec', `${name}-1`, 'sh', '-c', 'kill $(cat /pid)');
  }

  async crash(name: string): Promise<void> {
    await this.engine.docker('exec', '-d', `${name}-1`, 'touch', '/crash');
    await this.engine.docker('wait', `${name}-1`);
  }
}
