/**
 * Simulates an ECS container instance and its VPC on one machine. A test engine's namespace acts as the instance. A
 * second namespace contains the metadata service, the EC2 API and a real Consul server. Both are isolated from other
 * networks. The AWS responses are simulated (simulated-aws.mjs), while routing, including the bridge and the hop limit,
 * uses the real kernel.
 */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { promisify } from 'node:util';
import { waitUntil } from '../../../helpers/wait.ts';
import type { InstanceSystem } from './instance-system.ts';
import { type BuildEngine, repository } from '../../../helpers/engine/images/base-images.ts';

const run = promisify(execFile);

/** The addresses of the instance and of the Consul server in the VPC. */
export const instanceAddress = '10.0.1.10';
export const instanceName = 'i-0a1b2c3d4e5f60718';
export const serverAddress = '10.0.1.11';
/** The auto-join string. It sets the endpoint because the simulated API has no DNS name. */
export const joinString = 'provider=aws tag_key=portolan tag_value=server endpoint=http://10.0.1.2';
const stopMsMax = 10_000;

/** A request that the simulated AWS received. */
export interface RecordedRequest {
  readonly name: 'metadata' | 'ec2' | 'task' | 'introspection';
  readonly method: string;
  readonly path: string;
  readonly status: number;
  readonly from: string;
}

export interface Member {
  readonly address: string;
  readonly status: string;
}

export class EcsInstance {
  readonly build: BuildEngine;
  readonly #system: InstanceSystem;
  readonly #consul: string;
  readonly #dir: string;
  readonly #children: ChildProcess[] = [];
  readonly #region: string;
  #output = '';

  /** @param system The system in whose mount namespace the engine runs. */
  static async start(build: BuildEngine, system: InstanceSystem, consul: string): Promise<EcsInstance> {
    const instance = new EcsInstance(build, system, consul, await mkdtemp(join(tmpdir(), 'portolan-ecs-')));
    try {
      await instance.#wire();
      await writeFile(system.path('/etc/ecs/ecs.config'), 'ECS_CLUSTER=other\nECS_LOGLEVEL=warn\n');
      await Promise.all([
        instance.#simulate('region', instance.#region),
        instance.#simulate('host', basename(build.engine.netns)),
        instance.#startServer(),
      ]);
    } catch (error) {
      await instance.close();
      throw error;
    }
    return instance;
  }

  private constructor(build: BuildEngine, system: InstanceSystem, consul: string, dir: string) {
    this.build = build;
    this.#system = system;
    this.#consul = consul;
    this.#dir = dir;
    this.#region = `${basename(build.engine.netns)}-region`;
  }

  /** The requests received so far. */
  get requests(): readonly RecordedRequest[] {
    return this.#output
      .split('\n')
      .filter((line) => line.startsWith('{'))
      .map((line) => JSON.parse(line) as RecordedRequest);
  }

  /** Disconnects the engine's namespace from the machine and connects it to the region's namespace. */
  async #wire(): Promise<void> {
    const instance = basename(this.build.engine.netns);
    const ip = (...args: readonly string[]): Promise<unknown> => run('ip', args);
    await ip('netns', 'add', this.#region);
    await ip('-n', instance, 'link', 'delete', this.build.engine.hostInterface);
    await ip('-n', this.#region, 'link', 'set', 'lo', 'up');
    await ip('-n', this.#region, 'link', 'add', 'vpc', 'type', 'veth', 'peer', 'name', 'ens5', 'netns', instance);
    for (const address of ['10.0.1.1/24', '10.0.1.2/24', `${serverAddress}/24`, '169.254.169.254/32']) {
      await ip('-n', this.#region, 'address', 'add', address, 'dev', 'vpc');
    }
    await ip('-n', this.#region, 'link', 'set', 'vpc', 'up');
    await ip('-n', instance, 'address', 'add', `${instanceAddress}/24`, 'dev', 'ens5');
    await ip('-n', instance, 'link', 'set', 'ens5', 'up');
    await ip('-n', instance, 'route', 'add', 'default', 'via', '10.0.1.1');
    // Give the instance the address of the ECS task endpoint. On a real instance, the ECS agent redirects that address
    // to itself.
    await ip('-n', instance, 'address', 'add', '169.254.170.2/32', 'dev', 'lo');
    await ip('-n', this.#region, 'rule', 'add', 'from', '169.254.169.254', 'lookup', '169');
    await this.setHopLimit(2);
  }

  /** Sets `HttpPutResponseHopLimit`. Responses from the metadata service can pass through `hops - 1` routers. */
  async setHopLimit(hops: number): Promise<void> {
    await run('ip', [
      ...['-n', this.#region, 'route', 'replace', '10.0.1.0/24', 'dev', 'vpc'],
      ...['table', '169', 'hoplimit', String(hops)],
    ]);
  }

  /**
   * Runs the shipped script with the given settings and the first attempt of its setup, and returns their output.
   * Rejects if either fails. Security is off unless the settings name a secret, because the Consul server has none.
   * @param before Commands that precede the script in the user data.
   */
  async userData(settings: Readonly<Record<string, string>>, before = ''): Promise<string> {
    const { engine, socket } = this.build;
    const script = await readFile(join(repository, 'ecs/user-data.sh'), 'utf8');
    const variables = { PORTOLAN_SECRET_PARAMETER: '', ...settings, DOCKER_SOCKET: socket, DOCKER_HOST: engine.host };
    return this.#system.boot(engine, before + script, variables);
  }

  /** A local folder that represents the instance's root for container mounts. */
  get folder(): string {
    return join(this.#dir, 'instance');
  }

  /** Reads a file on the instance. */
  file(path: string): Promise<string> {
    return this.inside('cat', path);
  }

  /** Runs a command on the instance, in its host network. */
  inside(...command: readonly string[]): Promise<string> {
    return this.#system.exec(this.build.engine, command);
  }

  async #simulate(part: 'region' | 'host', netns: string): Promise<void> {
    const child = this.#spawn(netns, [process.execPath, join(import.meta.dirname, 'simulated-aws.mjs'), part]);
    let ready = false;
    const take = (chunk: Buffer): void => {
      this.#output += chunk.toString();
      ready ||= chunk.toString().includes('ready');
    };
    child.stdout?.on('data', take);
    child.stderr?.on('data', take);
    await waitUntil(
      () => `the simulated ${part}\n${this.#output}`,
      () => ready,
    );
  }

  async #startServer(): Promise<void> {
    const log: string[] = [];
    const child = this.#spawn(this.#region, [
      ...[this.#consul, 'agent', '-server', '-bootstrap', `-bind=${serverAddress}`, '-node=server'],
      ...[`-data-dir=${join(this.#dir, 'consul')}`, '-hcl=disable_update_check = true'],
      // Probe more often than the default, so that failed members are detected sooner.
      ...['-hcl=gossip_lan { probe_interval = "300ms" probe_timeout = "200ms" suspicion_mult = 2 }'],
    ]);
    child.stdout?.on('data', (chunk: Buffer) => log.push(chunk.toString()));
    child.stderr?.on('data', (chunk: Buffer) => log.push(chunk.toString()));
    await waitUntil(
      () => `the Consul server\n${log.join('').slice(-2000)}`,
      async () => (await this.server('/v1/status/leader').catch(() => '')) === `${serverAddress}:8300`,
    );
  }

  /** Sends a GET request to the Consul server's API. */
  async server(path: string): Promise<unknown> {
    const url = `http://127.0.0.1:8500${path}`;
    const { stdout } = await run('nsenter', [`--net=/var/run/netns/${this.#region}`, 'curl', '-sSf', '-m', '5', url]);
    return JSON.parse(stdout) as unknown;
  }

  /** Returns the members that the Consul server reports, excluding the server itself. */
  async members(): Promise<Readonly<Record<string, Member>>> {
    const statuses = ['none', 'alive', 'leaving', 'left', 'failed'];
    const list = (await this.server('/v1/agent/members')) as readonly {
      readonly Name: string;
      readonly Addr: string;
      readonly Port: number;
      readonly Status: number;
    }[];
    return Object.fromEntries(
      list
        .filter(({ Name }) => Name !== 'server')
        .map(({ Name, Addr, Port, Status }) => [
          Name,
          { address: `${Addr}:${Port}`, status: statuses[Status] ?? String(Status) },
        ]),
    );
  }

  #spawn(netns: string, command: readonly string[]): ChildProcess {
    const child = spawn('nsenter', [`--net=/var/run/netns/${netns}`, ...command], {
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    this.#children.push(child);
    return child;
  }

  async close(): Promise<void> {
    await Promise.all(
      this.#children.map(
        (child) =>
          new Promise<void>((resolve) => {
            if (child.exitCode !== null || child.signalCode !== null) return resolve();
            const timer = setTimeout(() => child.kill('SIGKILL'), stopMsMax);
            child.once('exit', () => {
              clearTimeout(timer);
              resolve();
            });
            child.kill('SIGTERM');
            return undefined;
          }),
      ),
    );
    await run('ip', ['netns', 'delete', this.#region]).catch(() => undefined);
    await rm(this.#dir, { recursive: true, force: true });
  }
}
