/** The deployment of the cluster tutorial: three hosts with `compose/host`, its application, and constant load. */
import { chmodSync, mkdtempSync, readFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { loggedCalls } from '../calls-by-name/checked-calls.ts';
import { failingProblems } from './agent-problems.ts';
import { webVersions } from './images.ts';
import type { Machine, Switch } from './machine.ts';
import { Mirror } from './mirror.ts';
import { SshMachine, Workstation } from './workstation.ts';
import { pollCommand } from '../support/poll-command.ts';

/** How long the cluster may take to recover from an event on a busy machine, in ms. */
const recoveryMsMax = 180_000;
/** The longest time from the start of a call until caller.mjs has printed its result, in ms. */
const callMsMax = 5500;

/** One line of caller.mjs. */
export interface Call {
  readonly atMs: number;
  readonly from: string;
  /** The service, version and host of the instance that responded, such as `shop-web 1.28 on host-b`. */
  readonly instance?: string;
  readonly lookupError?: string;
  readonly connectionError?: string;
}

/** The hosts in the order in which an event affects them. */
export type Order = readonly [Machine, Machine, Machine];

type TokenName = 'viewer' | 'deploy' | 'admin';

export class Deployment {
  readonly workstation: Workstation;
  readonly hosts: Order;
  /** A fourth host, which stays switched off unless a test boots it. */
  readonly spare: Machine;
  readonly #repository: string;
  readonly #directory = mkdtempSync(join(tmpdir(), 'portolan-production-'));
  readonly #mirror = new Mirror(join(this.#directory, 'mirror'));
  readonly #lan: Switch;
  #rollouts = 0;
  /** The network of the callers. The tutorial's web service admits only its own. */
  #network = 'bridge';

  /** @param dockerHost the workstation's engine, which has the image `portolan`. */
  constructor(lan: Switch, repository: string, dockerHost: string) {
    this.#lan = lan;
    this.#repository = repository;
    // The user who logs in to the hosts must be able to reach its home directories.
    chmodSync(this.#directory, 0o755);
    const directory = join(this.#directory, 'workstation');
    this.workstation = new Workstation({ directory, lan, dockerHost, repository });
    const machine = (name: string, address: string, ...dockerdArgs: string[]): Machine =>
      new SshMachine(
        lan,
        this.#mirror.configure({ name, address, directory: join(this.#directory, name), dockerdArgs }),
        this.workstation,
      );
    this.spare = machine('host-d', '10.0.0.14');
    this.hosts = [
      machine('host-a', '10.0.0.11'),
      machine('host-b', '10.0.0.12', '--feature=containerd-snapshotter=true'),
      machine('host-c', '10.0.0.13'),
    ];
  }

  get runningHosts(): readonly Machine[] {
    return this.hosts.filter(({ isRunning }) => isRunning);
  }

  get #busybox(): string {
    return join(this.#repository, '.cache/base-images/busybox-1.36.tar');
  }

  /** Starts hosts, and gives them the image `busybox`. */
  async boot(hosts: readonly Machine[] = this.hosts): Promise<void> {
    const prepare = async (host: Machine): Promise<void> => {
      await host.boot();
      await host.docker('import', this.#busybox, 'busybox');
    };
    await Promise.all(hosts.map(prepare));
  }

  /** Starts the hosts, installs the command `portolan` on the workstation, and publishes the tutorial's images. */
  async prepare(): Promise<void> {
    await Promise.all([
      this.boot(),
      this.workstation.installCommand(this.#directory),
      this.#mirror.fill(this.#busybox),
    ]);
  }

  /** Follows the tutorial from the installed package up to the first call by name, and returns the output of that call. */
  async followTutorial(): Promise<string> {
    await this.prepare();
    await this.workstation.follow(2);
    await this.workstation.follow(3);
    await this.workstation.follow(3, 1);
    this.#network = 'shop_default';
    return this.workstation.follow(4);
  }

  /** Sets up the cluster with an application that starts faster than the tutorial's: `web` on each host, and `db` on the last. */
  async setUp(): Promise<void> {
    await this.boot();
    this.workstation.skipBuilds();
    await this.workstation.type(this.workstation.scriptCommandsOf('optional/hosts.md', '2. '));
    const up = ['compose', '-f', join(import.meta.dirname, 'small-shop.yaml'), 'up', '-d'];
    await Promise.all(this.hosts.map((host) => host.docker(...up, 'web', ...(host === this.hosts[2] ? ['db'] : []))));
    await this.untilPassing(this.hosts[0], 'shop', 3);
    await this.untilPassing(this.hosts[0], 'shop-db');
  }

  /** Deploys a version of the web service as the tutorial does. By default, it is the one after the current version. */
  async rollOut(version = webVersions[++this.#rollouts % webVersions.length]!): Promise<void> {
    await this.workstation.paste(
      this.workstation.printedCommandsOf('optional/hosts.md', '5. ').replace('1.29', version),
    );
  }

  /** Starts a caller on each host. It borrows Node.js from the agent's image. */
  async startLoad(): Promise<void> {
    const script = readFileSync(join(this.#repository, 'test/engine/production/caller.mjs'), 'utf8');
    const options = ['--name=caller', '--restart=unless-stopped', '--dns=172.17.0.1', '--no-healthcheck'];
    const command = ['--entrypoint=node', 'portolan', '--input-type=module', '-e', script];
    await Promise.all(
      this.hosts.map((host) => host.docker('run', '-d', `--network=${this.#network}`, ...options, ...command)),
    );
    await this.untilServed();
  }

  /** Returns the finished calls that the running hosts have started since a time. */
  callsSince(sinceMs: number): Promise<readonly Call[]> {
    return loggedCalls<Call>(this.hosts, 'caller', sinceMs);
  }

  /** Returns all calls that started during an event. */
  async callsDuring(event: () => Promise<unknown>): Promise<readonly Call[]> {
    const startMs = Date.now();
    await event();
    const endMs = Date.now();
    await sleep(callMsMax);
    return (await this.callsSince(startMs)).filter(({ atMs }) => atMs <= endMs);
  }

  /** Waits until each of the hosts reaches the web servers on them, and has had no failure for a while. */
  async untilServed(hosts = this.runningHosts): Promise<void> {
    const names = hosts.map(({ name }) => name);
    const servers = names.filter((name) => name !== this.hosts[0].name);
    let pending: readonly string[] = [];
    const startMs = Date.now();
    const isServed = async (): Promise<boolean> => {
      const sinceMs = Math.max(startMs, Date.now() - callMsMax - 1000);
      const calls = (await this.callsSince(sinceMs)).filter(({ from }) => names.includes(from));
      const reached = new Set(calls.map(({ from, instance }) => `${from} to ${instance?.split(' ').at(-1)}`));
      pending = [
        ...names.flatMap((from) => servers.map((to) => `${from} to ${to}`)).filter((pair) => !reached.has(pair)),
        ...calls.filter((call) => call.lookupError ?? call.connectionError).map((call) => JSON.stringify(call)),
      ];
      return pending.length === 0 && sinceMs > startMs;
    };
    await this.until(() => `calls: ${pending.slice(0, 10).join(', ')}`, isServed);
  }

  /** Waits until a host lists that many passing instances. It asks the HTTP API, which needs far less CPU time than the CLI. */
  async untilPassing(host: Machine, service: string, count = 1): Promise<void> {
    // The request fails during an election.
    const instances = (): Promise<unknown[]> =>
      this.read<unknown[]>(host, `health/service/${service}?passing`).catch(() => []);
    await this.until(`${count} passing instances of ${service}`, async () => (await instances()).length >= count);
  }

  /** Waits until `doctor` reports no problem on any host. */
  async untilHealthy(): Promise<void> {
    for (const host of this.runningHosts) {
      let problems = '';
      const hasNone = async (): Promise<boolean> =>
        (problems = await failingProblems(host, this.token('viewer'))) === '';
      await this.until(() => `the end of the problems on ${host.name}:\n${problems}`, hasNone);
      await this.untilDoctorSays(host, /^No problems found/, 0);
    }
  }

  async untilDoctorSays(host: Machine, text: RegExp, exitCode = 1): Promise<void> {
    let last = { code: -1, output: '' };
    const says = async (): Promise<boolean> => {
      last = await this.portolan(host, 'viewer', 'doctor').then(
        (output) => ({ code: 0, output }),
        ({ code, stdout, stderr }) => ({ code, output: stdout + stderr }),
      );
      return last.code === exitCode && text.test(last.output);
    };
    await this.until(() => `doctor on ${host.name} to say ${text}, not:\n${last.output}`, says);
  }

  /** Polls a condition. On a timeout, the error includes the end of each agent's log. */
  async until(what: string | (() => string), condition: () => Promise<boolean>): Promise<void> {
    try {
      await pollCommand(what, condition, recoveryMsMax);
    } catch (error) {
      const tail = async (host: Machine): Promise<string> =>
        `${host.name}:\n${await host.sh('docker logs --tail=30 portolan 2>&1 || true')}`;
      const logs = await Promise.all(this.runningHosts.map(tail));
      throw new Error([(error as Error).message, ...logs].join('\n'), { cause: error });
    }
  }

  /** Returns the hosts, starting with the leader. */
  async leaderFirst(): Promise<Order> {
    const leader = await this.read<string>(this.hosts[0], 'status/leader');
    return this.startingWith(this.hosts.findIndex(({ address }) => leader.startsWith(`${address}:`)));
  }

  startingWith(index: number): Order {
    const at = (offset: number): Machine => this.hosts.at((index + offset) % this.hosts.length)!;
    return [at(0), at(1), at(2)];
  }

  token(name: TokenName): string {
    return readFileSync(join(this.workstation.clusterDirectory, `secrets/${name}.token`), 'utf8').trim();
  }

  /** Runs the CLI in the agent of a host. */
  portolan(host: Machine, token: TokenName, ...args: readonly string[]): Promise<string> {
    return host.docker('exec', '-e', `CONSUL_HTTP_TOKEN=${this.token(token)}`, 'portolan', 'portolan', ...args);
  }

  /** Reads from the HTTP API of a host, without a token. */
  async read<T>(host: Machine, path: string): Promise<T> {
    return JSON.parse(await host.sh('curl -sSf --noproxy "*" "$1"', `http://127.0.0.1:8500/v1/${path}`));
  }

  async close(): Promise<void> {
    // Removing the containers also removes their cgroups, which are outside of the machines' namespaces.
    const switchOff = (host: Machine): Promise<void> =>
      host
        .sh('docker ps -aq | xargs -r docker rm -f')
        .catch(() => undefined)
        .then(() => host.cutPower());
    await Promise.all([...this.hosts, this.spare].map(switchOff));
    await this.#lan.close();
    await rm(this.#directory, { recursive: true, force: true });
  }
}
