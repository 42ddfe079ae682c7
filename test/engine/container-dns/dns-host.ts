/** A Docker host whose agent is a single server that runs as a process, with container DNS and virtual addresses. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { AgentProblem } from '../../../src/base/model/index.ts';
import { AgentLauncher } from '../../helpers/agents/agent-launcher.ts';
import { bundle } from '../../helpers/agents/bundle.ts';
import { startEngine, type TestEngine } from '../../helpers/engine/dockerd.ts';
import type { EngineKind } from '../../helpers/engine/engine-programs.ts';
import { Router, runIn } from '../support/router.ts';

export class DnsHost extends AgentLauncher {
  readonly engine: TestEngine;
  readonly router = new Router();
  /** A temporary directory, which also holds the agent's data. */
  readonly directory = mkdtempSync(join(tmpdir(), 'portolan-container-dns-'));

  /** Starts the engine and the network's DNS server, but not the agent. */
  static async create(kind: EngineKind): Promise<DnsHost> {
    const host = new DnsHost(await startEngine({ kind }));
    try {
      await host.router.connect([host.engine]);
    } catch (error) {
      await host.close();
      throw error;
    }
    return host;
  }

  private constructor(engine: TestEngine) {
    super();
    this.engine = engine;
  }

  /** The gateway of the default bridge, where the agent serves DNS. */
  get gateway(): string {
    return this.engine.hostAddress.replace(/^10\.213\.(\d+)\.2$/, '10.214.$1.1');
  }

  async startAgent(recursor = this.router.address): Promise<void> {
    const { host, hostAddress, netns } = this.engine;
    const server = ['-server', '-bootstrap', `-bind=${hostAddress}`, `-data-dir=${join(this.directory, 'data')}`];
    const features = ['-registrator', `-docker-host=${host}`, '-virtual-addresses', '-container-dns'];
    this.spawn([process.execPath, bundle, 'agent', ...server, ...features, `-recursor=${recursor}`], { netns });
    await this.waitUntilReady('a leader', async () => (await this.api('status/leader').catch(() => '')).includes(':'));
  }

  api(path: string, ...curlArgs: readonly string[]): Promise<string> {
    return runIn(this.engine.netns, 'curl', '-sSf', '--noproxy', '*', ...curlArgs, `http://127.0.0.1:8500/v1/${path}`);
  }

  async problems(): Promise<readonly AgentProblem[]> {
    return JSON.parse(await this.api('agent/problems')).problems;
  }

  async close(): Promise<void> {
    await this.kill();
    await this.router.close();
    await this.engine.close();
    rmSync(this.directory, { recursive: true, force: true });
  }
}
