/** Three servers with `compose/host` on hosts of different kinds, with a caller on each. */
import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { Machine, type MachineOptions, Switch } from '../production/machine.ts';
import { repository } from '../../helpers/engine/images/base-images.ts';
import { failingProblems } from '../production/agent-problems.ts';
import { pollCommand } from '../support/poll-command.ts';
import { type Call, loggedCalls, startCaller } from './checked-calls.ts';
import { preinstallImage, type Release } from './releases.ts';
import { nftDirectories } from './table-lab.ts';

/** How long the cluster may take to recover from an event on a busy machine, in ms. */
const recoveryMsMax = 180_000;
/** The longest time from the start of a call until caller.ts has printed its result, in ms. */
const callMsMax = 10_500;

type HostKind = Pick<MachineOptions, 'dockerdArgs' | 'hasSystemDocker' | 'beforeDocker'>;

/** The machine gets its own copy of ufw's configuration. */
const ufw = `
  if [ ! -e /run/ufw-started ]; then
    touch /run/ufw-started
    rm -rf ../ufw; cp -r /etc/ufw ../ufw; mount --bind ../ufw /etc/ufw
    { ufw allow from 10.0.0.0/24 to any port 8300:8302,32768:60999 proto tcp
      ufw allow from 10.0.0.0/24 to any port 8301:8302 proto udp
      ufw allow from 172.16.0.0/12 to any port 53
      ufw --force enable; } >/dev/null
  fi`;
const legacyIptables = `
  mkdir -p ../bin
  for name in iptables iptables-save iptables-restore; do ln -sf /usr/sbin/xtables-legacy-multi ../bin/$name; done
  PATH=$PWD/../bin:$PATH`;

export const hostKinds = {
  plain: { dockerdArgs: [] },
  ufw: { dockerdArgs: [], beforeDocker: ufw },
  /** Docker 20.10 derives hardware addresses from IP addresses. */
  oldDockerWithLegacyIptables: {
    dockerdArgs: [],
    hasSystemDocker: true,
    beforeDocker: legacyIptables,
  },
  /** The nft of the image crashes if it reads this set. */
  debian13WithoutProxy: {
    dockerdArgs: ['--userland-proxy=false'],
    beforeDocker: `${nftDirectories['Debian 13']}/nft 'add table inet filter; add set inet filter banned { type ipv4_addr; }'`,
  },
} satisfies Record<string, HostKind>;

export class ComposeCluster {
  readonly lan: Switch;
  readonly hosts: readonly [Machine, Machine, Machine];
  readonly directory = mkdtempSync(join(tmpdir(), 'portolan-cluster-'));
  readonly #machines: Machine[] = [];

  private constructor(lan: Switch, [a, b, c]: readonly [HostKind, HostKind, HostKind]) {
    this.lan = lan;
    this.hosts = [this.addMachine('host-a', a), this.addMachine('host-b', b), this.addMachine('host-c', c)];
  }

  /** @param lan must give the hosts the addresses from 10.0.0.11 on, either itself or in its overlay. */
  static async create(kinds: readonly [HostKind, HostKind, HostKind], lan?: Switch): Promise<ComposeCluster> {
    return new ComposeCluster(lan ?? (await Switch.create()), kinds);
  }

  addMachine(name: string, kind: HostKind): Machine {
    const address = `10.0.0.${11 + this.#machines.length}`;
    const machine = new Machine(this.lan, { name, address, directory: join(this.directory, name), ...kind });
    this.#machines.push(machine);
    return machine;
  }

  /** Boots a machine for the first time, and gives it the agent's images and BusyBox. */
  async boot(machine: Machine, ...releases: readonly Release[]): Promise<void> {
    const missing: Release[] = [];
    for (const release of releases) {
      if (!(await preinstallImage(join(this.directory, machine.name), release))) missing.push(release);
    }
    await machine.boot();
    for (const { archive } of missing) await machine.docker('load', '-q', '-i', archive);
    await machine.docker('import', join(repository, '.cache/base-images/busybox-1.36.tar'), 'busybox');
  }

  /** Starts the agents with the first release. The hosts also get the images of the others. */
  async start(release: Release, ...others: readonly Release[]): Promise<void> {
    const joins = this.hosts.map(({ address }) => `-retry-join=${address}`);
    await this.runCli(release, 'cluster', 'init', ...joins, 'secrets');
    const startHost = async (host: Machine): Promise<void> => {
      await this.boot(host, release, ...others);
      await host.sh(
        `cp -r "$1" agent; cp "$2" agent/cluster.secret`,
        join(release.directory, 'compose/host'),
        this.#secret('server.secret'),
      );
      await this.startAgent(host, release);
    };
    await Promise.all(this.hosts.map(startHost));
    await this.untilHealthy();
  }

  /** Runs a command of the CLI that needs no agent, in the cluster's directory. */
  async runCli({ directory }: Release, ...args: readonly string[]): Promise<void> {
    await promisify(execFile)(process.execPath, [join(directory, 'dist/portolan.js'), ...args], {
      cwd: this.directory,
    });
  }

  /** Starts or replaces the agent. The host keeps the Compose file that it was set up with. */
  async startAgent(host: Machine, { image }: Release): Promise<void> {
    await host.sh(`cd agent; echo PORTOLAN_IMAGE=${image} >.env; docker compose --progress quiet up -d`);
  }

  startCaller(host: Machine, { image }: Release, intervalMs: number, targets: readonly string[]): Promise<void> {
    return startCaller(host, { name: 'caller', image, intervalMs, targets });
  }

  /** Returns the finished calls that the running hosts have started since a time. */
  callsSince(sinceMs: number, hosts: readonly Machine[] = this.#machines): Promise<readonly Call[]> {
    return loggedCalls<Call>(hosts, 'caller', sinceMs);
  }

  /** Returns all calls that started during an event. */
  async callsDuring(event: () => Promise<unknown>, hosts?: readonly Machine[]): Promise<readonly Call[]> {
    const startMs = Date.now();
    await event();
    const endMs = Date.now();
    await sleep(callMsMax);
    return (await this.callsSince(startMs, hosts)).filter(({ atMs }) => atMs <= endMs);
  }

  /** Waits until the caller of each host has got each of the responses. */
  async untilAnswered(responses: readonly string[], hosts: readonly Machine[] = this.#machines): Promise<void> {
    const sinceMs = Date.now();
    let missing: string[] = [];
    const isAnswered = async (): Promise<boolean> => {
      const seen = new Set(
        (await this.callsSince(sinceMs, hosts)).map(({ from, response }) => `${from} to ${response}`),
      );
      missing = hosts
        .flatMap(({ name }) => responses.map((response) => `${name} to ${response}`))
        .filter((pair) => !seen.has(pair));
      return missing.length === 0;
    };
    await this.until(() => `the calls ${missing.join(', ')}`, isAnswered);
  }

  /** Waits until `doctor` reports no problem. */
  async untilHealthy(hosts: readonly Machine[] = this.hosts): Promise<void> {
    for (const host of hosts) {
      let output = '';
      const isHealthy = async (): Promise<boolean> =>
        (output = await failingProblems(host, this.#token())) === '' &&
        this.portolan(host, 'doctor').then(Boolean, ({ stdout, stderr }) => ((output = stdout + stderr), false));
      await this.until(() => `doctor on ${host.name}:\n${output}`, isHealthy);
    }
  }

  /** Polls a condition. On a timeout, the error includes the end of each agent's log. */
  async until(what: string | (() => string), condition: () => Promise<boolean>): Promise<void> {
    try {
      await pollCommand(what, condition, recoveryMsMax);
    } catch (error) {
      throw new Error(`${(error as Error).message}\n${await this.logs()}`, { cause: error });
    }
  }

  /** Returns the end of each agent's log. */
  async logs(): Promise<string> {
    const tail = async (host: Machine): Promise<string> =>
      `${host.name}:\n${await host.sh('docker logs --tail=100 portolan 2>&1 || true')}`;
    return (await Promise.all(this.#machines.filter(({ isRunning }) => isRunning).map(tail))).join('\n');
  }

  portolan(host: Machine, ...args: readonly string[]): Promise<string> {
    return host.docker('exec', '-e', `CONSUL_HTTP_TOKEN=${this.#token()}`, 'portolan', 'portolan', ...args);
  }

  /** Reads from the HTTP API of a host. */
  async read<T>(host: Machine, path: string): Promise<T> {
    return JSON.parse(
      await host.sh(
        'curl -sSf --noproxy "*" -H "X-Consul-Token: $2" "$1"',
        `http://127.0.0.1:8500/v1/${path}`,
        this.#token(),
      ),
    );
  }

  async close(): Promise<void> {
    // Removing the containers also removes their cgroups, which are outside of the machines' namespaces.
    const switchOff = async (host: Machine): Promise<void> => {
      await host.sh('docker ps -aq | xargs -r docker rm -f').catch(() => undefined);
      await host.cutPower();
    };
    await Promise.all(this.#machines.map(switchOff));
    await this.lan.close();
    await rm(this.directory, { recursive: true, force: true });
  }

  #token(): string {
    return readFileSync(this.#secret('admin.token'), 'utf8').trim();
  }

  #secret(name: string): string {
    return join(this.directory, 'secrets', name);
  }
}
