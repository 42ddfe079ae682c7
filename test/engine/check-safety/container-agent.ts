/** Runs the built agent in a container from this machine's files, so that no image has to be built. */
import { mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { hasLeader, queryDns, sendRequest } from '../../helpers/agents/agent-requests.ts';
import { bundle } from '../../helpers/agents/bundle.ts';
import type { TestEngine } from '../../helpers/engine/dockerd.ts';
import { withPrograms } from '../../helpers/engine/images/busybox-images.ts';
import { waitUntil } from '../../helpers/wait.ts';

/** The timeouts of a graceful stop, in seconds, and of a start, in ms. They only detect a hang. */
const stopTimeoutS = 60;
const startLimitMs = 120_000;

interface CheckState {
  readonly Status: string;
  readonly Output: string;
}

export class ContainerAgent {
  readonly #docker: TestEngine;
  readonly #directory = mkdtempSync(join(tmpdir(), 'portolan-container-agent-'));
  readonly #http: { readonly host: string; readonly port: number };
  #id = '';

  private constructor(docker: TestEngine) {
    this.#docker = docker;
    this.#http = { host: docker.hostAddress, port: 8500 };
  }

  /** @param seesHost Whether the agent reaches the containers' processes, as one on the host does. */
  static async start(docker: TestEngine, config: object, seesHost = false): Promise<ContainerAgent> {
    const agent = new ContainerAgent(docker);
    onTestFinished(() => rmSync(agent.#directory, { recursive: true }));
    agent.#configure(config);
    agent.#id = await docker.run(
      '--network=host',
      ...(seesHost ? ['--pid=host', '--cap-add=SYS_PTRACE'] : []),
      `--volume=${docker.host.replace('unix://', '')}:/var/run/docker.sock`,
      `--volume=${realpathSync(process.execPath)}:/node:ro`,
      `--volume=${dirname(dirname(bundle))}:/checkout:ro`,
      `--volume=${agent.#directory}:/config:ro`,
      ...withPrograms,
      ...['/node', `/checkout/dist/${basename(bundle)}`, 'agent', '-dev', '-config-dir=/config'],
    );
    onTestFinished(() => docker.api.kill(agent.#id));
    await agent.#waitUntilReady();
    return agent;
  }

  async reload(config: object): Promise<void> {
    this.#configure(config);
    expect((await sendRequest(this.#http, 'PUT', '/v1/agent/reload')).status).toBe(200);
  }

  async restart(how: 'stop' | 'kill'): Promise<void> {
    const { api } = this.#docker;
    await (how === 'stop' ? api.stop(this.#id, stopTimeoutS) : api.kill(this.#id));
    await api.wait(this.#id);
    await api.start(this.#id);
    await this.#waitUntilReady();
  }

  async checks(): Promise<readonly CheckState[]> {
    return Object.values((await sendRequest(this.#http, 'GET', '/v1/agent/checks')).json as Record<string, CheckState>);
  }

  async resolves(service: string): Promise<boolean> {
    const { answers = [] } = await queryDns({ ...this.#http, port: 8600 }, `${service}.service.consul`, 'A');
    return answers.length > 0;
  }

  #configure(config: object): void {
    const { host } = this.#http;
    const defaults = {
      node_name: 'checker',
      client_addr: host,
      enable_local_script_checks: true,
      registrator: { enabled: true, ip: host },
    };
    writeFileSync(join(this.#directory, 'agent.json'), JSON.stringify({ ...defaults, ...config }));
  }

  async #waitUntilReady(): Promise<void> {
    const { api } = this.#docker;
    const isReady = async (): Promise<boolean> => {
      if (!(await api.isRunning(this.#id))) throw new Error(`the agent has exited:\n${await api.logs(this.#id)}`);
      return hasLeader(this.#http).catch(() => false);
    };
    await waitUntil('the agent', isReady, startLimitMs);
  }
}
