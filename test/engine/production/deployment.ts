/** The deployment of the cluster tutorial: three hosts with `compose/host`, a service on each, and constant load. */
import { chmodSync, mkdtempSync, readFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { loggedCalls } from '../calls-by-name/checked-calls.ts';
import type { Machine, Switch } from './machine.ts';
import { SshMachine, Workstation } from './workstation.ts';
import { pollCommand } from '../support/poll-command.ts';

/** How long the cluster may take to recover from an event on a busy machine, in ms. */
const recoveryMsMax = 180_000;
/** The longest time from the start of a call until caller.mjs has printed its result, in ms. */
const callMsMax = 5500;

/** The versions of the web service, in the order of their rollout. */
const webVersions = ['1.28', '1.29', '1.30', '1.31'];

/** Replaces nginx. The last line of its page names the service, the version and the host. */
const nginx = (version: string): string =>
  `printf '<title>Welcome to nginx!</title>\\nshop ${version} on %s\\n' "$MACHINE" >/tmp/index.html; httpd -p 80 -h /tmp`;

/** The commands that start the substitutes for the tutorial's images, by image name. */
const substitutes = {
  ...Object.fromEntries(webVersions.map((version) => [`nginx:${version}-alpine`, nginx(version)])),
  // This version responds with 404, so its check fails.
  'nginx:broken-alpine': 'httpd -p 80 -h /tmp',
  'redis:7': "(nc -ll -p 6379 -e sh -c 'read -r _; echo +PONG' &)",
};

/** One line of caller.mjs. */
export interface Call {
  readonly atMs: number;
  readonly from: string;
  /** The service, version and host of the instance that responded, such as `shop 1.28 on host-a`. */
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
  readonly #lan: Switch;
  #rollouts = 0;

  /** @param dockerHost the workstation's engine, which has the image `portolan`. */
  constructor(lan: Switch, repository: string, dockerHost: string) {
    this.#lan = lan;
    this.#repository = repository;
    // The user who logs in to the hosts must be able to reach its home directories.
    chmodSync(this.#directory, 0o755);
    const directory = join(this.#directory, 'workstation');
    this.workstation = new Workstation({ directory, lan, dockerHost, repository });
    const machine = (name: string, address: string, ...dockerdArgs: string[]): Machine =>
      new SshMachine(lan, { name, address, directory: join(this.#directory, name), dockerdArgs }, this.workstation);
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

  /** Starts hosts, and gives them substitutes for the images that the tutorial pulls. */
  async boot(hosts: readonly Machine[] = this.hosts): Promise<void> {
    const busybox = join(this.#repository, '.cache/base-images/busybox-1.36.tar');
    const prepare = async (host: Machine): Promise<void> => {
      await host.boot();
      await host.docker('import', busybox, 'busybox');
      for (const [image, start] of Object.entries(substitutes)) {
        const command = JSON.stringify(['sh', '-c', `trap exit TERM; ${start}; sleep 1000000 & wait`]);
        await host.docker('import', `--change=ENV MACHINE=${host.name}`, `--change=CMD ${command}`, busybox, image);
      }
    };
    await Promise.all(hosts.map(prepare));
  }

  /** Follows the tutorial up to the first call by name, and returns the output of that call. */
  async setUp(): Promise<string> {
    await this.boot();
    for (const step of [2, 3]) await this.workstation.follow(step);
    return this.workstation.follow(4);
  }

  /** Deploys a version of the web service as the tutorial does. By default, it is the one after the current version. */
  async rollOut(version = webVersions[++this.#rollouts % webVersions.length]!): Promise<void> {
    await this.workstation.type(this.workstation.commandsOf('tutorial-cluster.md', '5. ').replace('1.29', version));
  }

  /** Starts a caller on each host. It borrows Node.js from the agent's image. */
  async startLoad(): Promise<void> {
    const script = readFileSync(join(this.#repository, 'test/engine/production/caller.mjs'), 'utf8');
    const options = ['--name=caller', '--restart=unless-stopped', '--dns=172.17.0.1', '--no-healthcheck'];
    const command = ['--entrypoint=node', 'portolan', '--input-type=module', '-e', script];
    await Promise.all(this.hosts.map((host) => host.docker('run', '-d', ...options, ...command)));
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

  /** Waits until each of the hosts reaches an instance on each of them, and has had no failure for a while. */
  async untilServed(hosts = this.runningHosts): Promise<void> {
    const names = hosts.map(({ name }) => name);
    let pending: readonly string[] = [];
    const startMs = Date.now();
    const isServed = async (): Promise<boolean> => {
      const sinceMs = Math.max(startMs, Date.now() - callMsMax - 1000);
      const calls = (await this.callsSince(sinceMs)).filter(({ from }) => names.includes(from));
      const reached = new Set(calls.map(({ from, instance }) => `${from} to ${instance?.split(' ').at(-1)}`));
      pending = [
        ...names.flatMap((from) => names.map((to) => `${from} to ${to}`)).filter((pair) => !reached.has(pair)),
        ...calls.filter((call) => call.lookupError ?? call.connectionError).map((call) => JSON.stringify(call)),
      ];
      return pending.length === 0 && sinceMs > startMs;
    };
    await this.until(() => `calls: ${pending.slice(0, 10).join(', ')}`, isServed);
  }

  /** Waits until `doctor` reports no problem on any host. */
  async untilHealthy(): Promise<void> {
    for (const host of this.runningHosts) await this.untilDoctorSays(host, /^No problems found/, 0);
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
