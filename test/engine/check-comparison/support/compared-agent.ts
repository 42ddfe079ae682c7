/** Runs Portolan or Consul as a single server, and records the states of its services. */
import { join } from 'node:path';
import { AgentLauncher } from '../../../helpers/agents/agent-launcher.ts';
import { hasLeader, queryDns, sendRequest } from '../../../helpers/agents/agent-requests.ts';
import { bundle } from '../../../helpers/agents/bundle.ts';
import type { Kind } from '../../../helpers/agents/cluster.ts';
import { realConsul } from '../../../helpers/programs/clients.ts';
import type { State } from './expectations.ts';
import type { TargetHost } from './target-host.ts';

const portsOf = {
  portolan: { server: 8300, serf_lan: 8301, serf_wan: -1, http: 8500, dns: 8600 },
  consul: { server: 9300, serf_lan: 9301, serf_wan: -1, http: 9500, dns: 9600 },
};

interface Check {
  readonly ServiceID: string;
  readonly Status: State;
  readonly Output: string;
}

interface Observation {
  readonly state: State;
  /** The latest output in this state. */
  output: string;
}

export class ComparedAgent extends AgentLauncher {
  readonly kind: Kind;
  readonly #host: TargetHost;
  readonly #api: { readonly host: string; readonly port: number };
  readonly #histories = new Map<string, Observation[]>();

  constructor(kind: Kind, host: TargetHost) {
    super();
    this.kind = kind;
    this.#host = host;
    this.#api = { host: host.address, port: portsOf[kind].http };
  }

  async start(variables: NodeJS.ProcessEnv, keys: object = {}): Promise<void> {
    const program = this.kind === 'consul' ? [realConsul()!] : [process.execPath, bundle];
    const command = this.#host.commandFor([...program, 'agent', `-config-file=${this.configure(keys)}`]);
    // Other variables are not inherited, because they could select this machine's proxies and CAs.
    const env = { PATH: process.env['PATH'], DOCKER_HOST: process.env['DOCKER_HOST'], AGENT: this.kind, ...variables };
    this.spawn(command, { env, cwd: this.#host.directory });
    await this.waitUntilReady('a leader', () => hasLeader(this.#api));
  }

  /** Writes the configuration file with additional keys, and returns its path. */
  configure(keys: object): string {
    const config = {
      node_name: 'host',
      server: true,
      bootstrap: true,
      performance: { raft_multiplier: 1 },
      data_dir: join(this.#host.directory, this.kind),
      bind_addr: this.#host.address,
      advertise_addr: this.#host.address,
      client_addr: this.#host.address,
      ports: portsOf[this.kind],
      enable_script_checks: true,
      disable_update_check: true,
    };
    return this.#host.writeFile(`${this.kind}.json`, JSON.stringify({ ...config, ...keys }));
  }

  async request(method: string, path: string, body?: object): Promise<unknown> {
    const { status, text, json } = await sendRequest(this.#api, method, path, { body });
    if (status !== 200) throw new Error(`${this.kind}: ${method} ${path} returned ${status}: ${text}`);
    return json;
  }

  async isInDns(serviceId: string): Promise<boolean> {
    const server = { host: this.#host.address, port: portsOf[this.kind].dns };
    const { answers = [] } = await queryDns(server, `${serviceId}.service.consul`, 'A');
    return answers.length > 0;
  }

  /** Adds the current state of each service's first check to the service's history. */
  async sample(serviceIds: Iterable<string>): Promise<void> {
    const checks = Object.values((await this.request('GET', '/v1/agent/checks')) as Record<string, Check>);
    for (const id of serviceIds) {
      const check = checks.find(({ ServiceID }) => ServiceID === id);
      const observation = { state: stateOf(check), output: check?.Output ?? '' };
      const history = this.#histories.get(id) ?? [];
      const last = history.at(-1);
      if (last?.state === observation.state) last.output = observation.output;
      else this.#histories.set(id, [...history, observation]);
    }
  }

  latest(serviceId: string): Observation {
    return this.historyOf(serviceId).at(-1)!;
  }

  /** The initial `unchecked` is omitted once a result follows, because a sample sees it only by chance. */
  historyOf(serviceId: string): readonly Observation[] {
    const history = this.#histories.get(serviceId) ?? [];
    return history.length > 1 && history[0]!.state === 'unchecked' ? history.slice(1) : history;
  }
}

function stateOf(check: Check | undefined): State {
  if (check === undefined) return 'deregistered';
  return check.Status === 'critical' && check.Output === '' ? 'unchecked' : check.Status;
}
