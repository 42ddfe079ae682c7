/** Runs an engine with a `portolan agent -dev` on its host, and starts Compose stacks on it one at a time. */
import { isDeepStrictEqual } from 'node:util';
import { Asker } from '../support/asker.ts';
import { BuildEngine } from '../support/base-images.ts';
import { HostAgent } from '../support/host-agent.ts';
import { Lan } from '../support/lan.ts';
import type { Explained } from '../support/registered.ts';
import { Watcher } from '../support/watcher.ts';
import { importStandIns } from './images.ts';

/** This is above the ports that the Compose files publish. */
const agentPort = 21_500;
const agentLimitMs = 60_000;
/** The time for the agent to reach the expected state, in ms. */
const settleLimitMs = 30_000;
/** The lowest host port that the engine assigns automatically. */
const firstChosenPort = 32_768;

export class StackEngine {
  readonly build: BuildEngine;
  readonly #lan: Lan;
  readonly #asker: Asker;
  #agent: HostAgent | undefined;
  #watcher: Watcher | undefined;

  static async start(): Promise<StackEngine> {
    const build = await BuildEngine.start();
    const lan = await Lan.connect(build.engine);
    const engine = new StackEngine(build, lan, new Asker(build.engine.netns));
    try {
      await build.cli(['build', '-t', 'portolan', '.'], { env: { DOCKER_BUILDKIT: '0' } });
      await importStandIns(build.engine);
      await engine.#startAgent();
    } catch (error) {
      await engine.close();
      throw error;
    }
    return engine;
  }

  private constructor(build: BuildEngine, lan: Lan, asker: Asker) {
    this.build = build;
    this.#lan = lan;
    this.#asker = asker;
  }

  async #startAgent(): Promise<void> {
    this.#agent = await HostAgent.start(this.build, { firstPort: agentPort });
    this.#watcher = Watcher.onHost(this.#asker, this.#agent);
    await this.#watcher.answers(agentLimitMs);
  }

  /** Starts the Compose file in a folder with a plain `docker compose up -d`. */
  async up(folder: string): Promise<Stack> {
    const stack = new Stack(this.build, this.#asker, folder);
    try {
      await stack.up(this.#watcher!);
    } catch (error) {
      // Release the ports for the next stack.
      await stack.down();
      throw error;
    }
    return stack;
  }

  async close(): Promise<void> {
    await this.#asker.close();
    await this.#agent?.close();
    await this.build.engine.close();
    await this.#lan.close();
  }
}

/** The observed lines for each Compose service and for each DNS name. */
export interface Seen {
  readonly explain: Readonly<Record<string, readonly string[]>>;
  readonly dns: Readonly<Record<string, readonly string[]>>;
}

class Stack {
  readonly #build: BuildEngine;
  readonly #asker: Asker;
  readonly #folder: string;
  #watcher: Watcher | undefined;
  #gateways: ReadonlySet<string> = new Set();

  constructor(build: BuildEngine, asker: Asker, folder: string) {
    this.#build = build;
    this.#asker = asker;
    this.#folder = folder;
  }

  /** @param watcher The agent to query, unless the stack has its own agent. */
  async up(watcher: Watcher): Promise<void> {
    await this.#compose('up', '-d');
    this.#watcher = (await this.#ownAgent()) ?? watcher;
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

  async #ownAgent(): Promise<Watcher | undefined> {
    const id = (await this.#build.engine.docker('ps', '-q', '--filter', 'ancestor=portolan')).trim();
    if (id === '') return undefined;
    const watcher = await Watcher.inContainer(this.#asker, this.#build, id);
    await watcher.answers(agentLimitMs);
    return watcher;
  }

  /**
   * Polls until the observed state equals `expected`. On timeout, returns the last state so that the assertion can show
   * it.
   */
  async settled(expected: unknown, limitMs = settleLimitMs): Promise<Seen> {
    const end = performance.now() + limitMs;
    for (;;) {
      const seen = await this.#look();
      if (isDeepStrictEqual(seen, expected) || performance.now() > end) return seen;
    }
  }

  async #look(): Promise<Seen> {
    const explain: Record<string, string[]> = {};
    for (const { compose, name, services, skipped, notes } of await this.#watcher!.explain()) {
      const lines = (explain[compose?.service ?? name] ??= []);
      const leftOut = new Map<string, string[]>();
      for (const { port, reason, hint } of skipped) {
        const why = `${reason}; ${hint}`;
        leftOut.set(why, [...(leftOut.get(why) ?? []), port]);
      }
      lines.push(
        ...services.map((service) => `${service.name} at ${this.#place(service)}${remarks(service)}`),
        ...[...leftOut].map(([why, ports]) => `${ports.join(' ')} skipped: ${why}`.trimStart()),
        ...notes.map((note) => `note: ${note}`),
      );
      lines.sort();
    }
    const dns: Record<string, readonly string[]> = {};
    for (const name of await this.#watcher!.names()) {
      const endpoints = await this.#watcher!.srv(name);
      const answers = endpoints.map(
        async (each) => `${this.#place(each)}: ${await this.#asker.hears({ protocol: 'tcp', ...each })}`,
      );
      dns[name] = (await Promise.all(answers)).sort();
    }
    return { explain, dns };
  }

  /** Replaces addresses and assigned ports, which differ between runs, with placeholders. */
  #place({ address, port }: { readonly address: string; readonly port: number }): string {
    const isHost = address === this.#build.engine.hostAddress;
    const where = isHost ? 'host' : this.#gateways.has(address) ? 'gateway' : 'container';
    return `${where}:${port < firstChosenPort ? port : '*'}`;
  }
}

function remarks({ tags, decisions }: Explained['services'][number]): string {
  const critical = decisions.find(({ what, value }) => what.startsWith('check ') && value === 'critical');
  return (tags.includes('udp') ? '/udp' : '') + (critical === undefined ? '' : `, critical: ${critical.because}`);
}
