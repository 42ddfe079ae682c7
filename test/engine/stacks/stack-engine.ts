/** Runs an engine with a `portolan agent -dev` on its host, and starts Compose stacks on it one at a time. */
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { NamespaceClient } from '../support/namespace-client.ts';
import { BuildEngine } from '../../helpers/engine/images/base-images.ts';
import { HostAgent } from '../support/host-agent.ts';
import { Lan } from '../support/lan.ts';
import type { Explained } from '../support/registrator-fixture.ts';
import { AgentObserver } from '../support/agent-observer.ts';
import { importSubstitutes } from './images.ts';

/** The agent's first port. It is higher than all ports that the Compose files publish, to avoid conflicts. */
const agentPort = 21_500;
const agentLimitMs = 60_000;
/** The time for the agent to reach the expected state, in ms. */
const settleLimitMs = 30_000;
const pollMs = 100;
/** The lowest host port that the engine assigns automatically. */
const firstChosenPort = 32_768;

export class StackEngine {
  readonly build: BuildEngine;
  readonly #lan: Lan;
  readonly #client: NamespaceClient;
  #agent: HostAgent | undefined;
  #observer: AgentObserver | undefined;

  static async start(): Promise<StackEngine> {
    const build = await BuildEngine.start({ agentImage: 'cached' });
    const lan = await Lan.connect(build.engine);
    const engine = new StackEngine(build, lan, new NamespaceClient(build.engine.netns));
    try {
      await importSubstitutes(build.engine);
      await engine.#startAgent();
    } catch (error) {
      await engine.close();
      throw error;
    }
    return engine;
  }

  private constructor(build: BuildEngine, lan: Lan, client: NamespaceClient) {
    this.build = build;
    this.#lan = lan;
    this.#client = client;
  }

  async #startAgent(): Promise<void> {
    this.#agent = await HostAgent.start(this.build, { firstPort: agentPort });
    this.#observer = AgentObserver.onHost(this.#client, this.#agent);
    await this.#observer.waitForLeader(agentLimitMs);
  }

  /** Starts the Compose file in a folder with a plain `docker compose up -d`. */
  async up(folder: string): Promise<Stack> {
    const stack = new Stack(this.build, this.#client, folder);
    try {
      await stack.up(this.#observer!);
    } catch (error) {
      // Release the ports for the next stack.
      await stack.down();
      throw error;
    }
    return stack;
  }

  async close(): Promise<void> {
    await this.#client.close();
    await this.#agent?.close();
    // The LAN is closed first, because its name comes from the engine's slot, which another test may take next.
    await this.#lan.close();
    await this.build.engine.close();
  }
}

/**
 * The state of a stack in the format of expected.yaml: the `explain` lines for each Compose service, and the responses
 * for each DNS name.
 */
export interface StackState {
  readonly explain: Readonly<Record<string, readonly string[]>>;
  readonly dns: Readonly<Record<string, readonly string[]>>;
}

class Stack {
  readonly #build: BuildEngine;
  readonly #client: NamespaceClient;
  readonly #folder: string;
  #observer: AgentObserver | undefined;
  #gateways: ReadonlySet<string> = new Set();

  constructor(build: BuildEngine, client: NamespaceClient, folder: string) {
    this.#build = build;
    this.#client = client;
    this.#folder = folder;
  }

  /** @param observer The agent to query, unless the stack has its own agent. */
  async up(observer: AgentObserver): Promise<void> {
    await this.#compose('up', '-d');
    this.#observer = (await this.#ownAgent()) ?? observer;
    const { engine } = this.#build;
    const networks = (await engine.docker('network', 'ls', '-q')).split('\n');
    const format = '{{range .IPAM.Config}}{{.Gateway}}{{end}}';
    const gateways = await engine.docker('network', 'inspect', '-f', format, ...networks);
    this.#gateways = new Set(gateways.split('\n'));
  }

  async down(): Promise<void> {
    await this.#compose('down', '-v', '-t', '0');
  }

  async #compose(...args: readonly string[]): Promise<string> {
    const env = { DOCKER_SOCKET: this.#build.socket, DOCKER_GID: await this.#build.socketGroup() };
    return this.#build.cli(['compose', '--progress', 'quiet', ...args], { cwd: this.#folder, env });
  }

  async #ownAgent(): Promise<AgentObserver | undefined> {
    const id = (await this.#build.engine.docker('ps', '-q', '--filter', 'ancestor=portolan')).trim();
    if (id === '') return undefined;
    const observer = await AgentObserver.inContainer(this.#client, this.#build, id);
    await observer.waitForLeader(agentLimitMs);
    return observer;
  }

  /**
   * Polls until the observed state equals `expected`. On timeout, returns the last state so that the assertion can show
   * it.
   */
  async settled(expected: StackState, limitMs = settleLimitMs): Promise<StackState> {
    const end = performance.now() + limitMs;
    for (;;) {
      const isLast = performance.now() > end;
      const dns = await this.#observeDns();
      // `explain` starts a process, so it runs only once DNS is as expected.
      if (isLast || isDeepStrictEqual(dns, expected.dns)) {
        const seen = { explain: await this.#observeExplain(), dns };
        if (isLast || isDeepStrictEqual(seen, expected)) return seen;
      }
      await sleep(pollMs);
    }
  }

  async #observeExplain(): Promise<StackState['explain']> {
    const explain: Record<string, string[]> = {};
    for (const { compose, name, services, skipped, notes } of await this.#observer!.explain()) {
      const lines = (explain[compose?.service ?? name] ??= []);
      const skippedByReason = new Map<string, string[]>();
      for (const { port, reason, hint } of skipped) {
        const why = `${reason}; ${hint}`;
        skippedByReason.set(why, [...(skippedByReason.get(why) ?? []), port]);
      }
      lines.push(
        ...services.map((service) => `${service.name} at ${this.#formatEndpoint(service)}${remarks(service)}`),
        ...[...skippedByReason].map(([why, ports]) => `${ports.join(' ')} skipped: ${why}`.trimStart()),
        ...notes.map((note) => `note: ${note}`),
      );
      lines.sort();
    }
    return explain;
  }

  async #observeDns(): Promise<StackState['dns']> {
    const dns: Record<string, readonly string[]> = {};
    for (const name of await this.#observer!.names()) {
      const endpoints = await this.#observer!.srv(name);
      const responses = endpoints.map(
        async (each) => `${this.#formatEndpoint(each)}: ${await this.#client.probe({ protocol: 'tcp', ...each })}`,
      );
      dns[name] = (await Promise.all(responses)).sort();
    }
    return dns;
  }

  /** Replaces addresses and assigned ports, which differ between runs, with placeholders. */
  #formatEndpoint({ address, port }: { readonly address: string; readonly port: number }): string {
    const isHost = address === this.#build.engine.hostAddress;
    const where = isHost ? 'host' : this.#gateways.has(address) ? 'gateway' : 'container';
    return `${where}:${port < firstChosenPort ? port : '*'}`;
  }
}

function remarks({ tags, decisions }: Explained['services'][number]): string {
  const critical = decisions.find(({ what, value }) => what.startsWith('check ') && value === 'critical');
  return (tags.includes('udp') ? '/udp' : '') + (critical === undefined ? '' : `, critical: ${critical.because}`);
}
