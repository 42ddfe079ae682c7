/** Runs an agent as a process on a test engine's host, as root or as a user in the socket's group. */
import { execFile } from 'node:child_process';
import { chmod, chown, copyFile, mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { AgentLauncher } from '../../helpers/agents/agent-launcher.ts';
import { copyProgram } from '../../helpers/agents/copy-program.ts';
import type { BuildEngine } from '../../helpers/engine/images/base-images.ts';
import { bundle } from './registrator-fixture.ts';

export interface AgentPorts {
  readonly http: number;
  readonly dns: number;
}

export const defaultPorts: AgentPorts = { http: 8500, dns: 8600 };

/** Returns ports starting at `first` and the flags that set them, for agents that share a network namespace. */
export function portsFrom(first: number): { readonly ports: AgentPorts; readonly args: readonly string[] } {
  return {
    ports: { http: first, dns: first + 1 },
    args: [
      `-http-port=${first}`,
      `-dns-port=${first + 1}`,
      `-serf-lan-port=${first + 2}`,
      `-server-port=${first + 3}`,
      '-serf-wan-port=-1',
      '-grpc-port=-1',
    ],
  };
}

export class HostAgent extends AgentLauncher {
  readonly ports: AgentPorts;
  readonly #dir: string;
  readonly #command: readonly string[];
  readonly #env: Readonly<Record<string, string>>;

  /** @param options.user The user ID. The default is root. */
  static async start(
    build: BuildEngine,
    options: { readonly firstPort: number; readonly user?: number | undefined },
  ): Promise<HostAgent> {
    const { firstPort, user } = options;
    const dir = await mkdtemp(join(tmpdir(), 'portolan-host-agent-'));
    const data = join(dir, 'data');
    // The program and Node.js are copied to a location that every user can read.
    const program = join(dir, 'portolan.mjs');
    await mkdir(data);
    copyProgram(bundle, program);
    const node = user === undefined ? process.execPath : join(dir, 'node');
    if (user !== undefined) await copyFile(process.execPath, node);
    await chmod(dir, 0o755);
    await chmod(dirname(build.socket), 0o711);
    if (user !== undefined) await chown(data, user, user);
    const groups = `--groups=${await build.socketGroup()}`;
    const as = user === undefined ? [] : ['setpriv', `--reuid=${user}`, `--regid=${user}`, groups];
    const { ports, args } = portsFrom(firstPort);
    return new HostAgent({
      dir,
      ports,
      command: ['nsenter', `--net=${build.engine.netns}`, ...as, node, program],
      env: {
        PATH: process.env['PATH'] ?? '',
        DOCKER_HOST: build.engine.host,
        CONSUL_HTTP_ADDR: `127.0.0.1:${ports.http}`,
      },
      args: ['agent', '-dev', `-node=host-${firstPort}`, `-data-dir=${data}`, ...args],
    });
  }

  private constructor(options: {
    readonly dir: string;
    readonly ports: AgentPorts;
    readonly command: readonly string[];
    readonly env: Readonly<Record<string, string>>;
    readonly args: readonly string[];
  }) {
    super();
    this.ports = options.ports;
    this.#dir = options.dir;
    this.#command = options.command;
    this.#env = options.env;
    this.spawn([...options.command, ...options.args], { env: options.env });
  }

  /** Runs a CLI command as the agent's user and returns its stdout. */
  async cli(...args: readonly string[]): Promise<string> {
    const options = { env: { ...this.#env }, maxBuffer: 16 << 20 };
    return (await promisify(execFile)(this.#command[0]!, [...this.#command.slice(1), ...args], options)).stdout;
  }

  async close(): Promise<void> {
    await this.kill();
    await rm(this.#dir, { recursive: true, force: true });
  }
}
