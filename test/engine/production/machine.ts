/**
 * Simulates Linux hosts on one LAN. Each has its own network, processes, mounts and host name, and runs Docker with its
 * default socket and bridge. Only its disk survives a power cut, including writes that were not synced.
 */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { waitUntil } from '../../helpers/wait.ts';
import { defaultDockerdArgs, dockerConfigDir, engineEnv } from '../../helpers/engine/engine-programs.ts';
import { pollCommand } from '../support/poll-command.ts';
import { dnsmasq, exampleAddress } from '../support/router.ts';

const run = promisify(execFile);

/** How long Docker may take to start or stop on a busy machine, in ms. */
const daemonMsMax = 90_000;

/** The environment of commands on the hosts. */
export const dockerEnv = { ...engineEnv('docker-28'), DOCKER_CONFIG: dockerConfigDir, DOCKER_HOST: '' };

/** A set of new namespaces. Their first process ends when its input closes, so nothing outlives the test run. */
class Namespaces {
  readonly pid: number;
  readonly #parent: ChildProcess;

  private constructor(parent: ChildProcess, pid: number) {
    this.#parent = parent;
    this.pid = pid;
  }

  static async create(): Promise<Namespaces> {
    const options = ['--net', '--uts', '--pid', '--fork', '--kill-child', '--mount-proc'];
    const parent = spawn('unshare', [...options, 'tini', '--', 'cat'], { stdio: ['pipe', 'pipe', 'ignore'] });
    parent.stdin.write('ready\n');
    await once(parent.stdout, 'data');
    return new Namespaces(parent, Number(readFileSync(`/proc/${parent.pid}/task/${parent.pid}/children`, 'utf8')));
  }

  async sh(script: string, ...args: readonly string[]): Promise<string> {
    const enter = [`--target=${this.pid}`, '--net', '--uts', '--pid', '--mount'];
    const running = run('nsenter', [...enter, 'sh', '-ec', script, '-', ...args], {
      env: dockerEnv,
      maxBuffer: 64 << 20,
    });
    running.child.stdin?.end();
    return (await running).stdout.trim();
  }

  /** Kills all processes. */
  async destroy(): Promise<void> {
    const exited = once(this.#parent, 'exit');
    process.kill(this.pid, 'SIGKILL');
    await exited;
  }
}

/** A VPN that a machine starts at each boot. The machine's `address` is then the one in the VPN. */
export interface Overlay {
  lanAddressOf(machine: Machine): string;
  start(machine: Machine): Promise<void>;
}

export class Switch {
  /** The address of the LAN's gateway and DNS server. It has no route to any other network. */
  readonly gateway: string;
  readonly overlay: Overlay | undefined;
  readonly #namespaces: Namespaces;

  private constructor(namespaces: Namespaces, gateway: string, overlay: Overlay | undefined) {
    this.#namespaces = namespaces;
    this.gateway = gateway;
    this.overlay = overlay;
  }

  static async create(gateway = '10.0.0.1', overlay?: Overlay): Promise<Switch> {
    const namespaces = await Namespaces.create();
    await namespaces.sh(`
      ip link set lo up
      ip link add lan type bridge
      ip address add ${gateway}/24 dev lan
      ip link set lan up
      ${dnsmasq.join(' ')} '--local=/#/' --host-record=www.example.org,${exampleAddress} >/dev/null 2>&1 &`);
    return new Switch(namespaces, gateway, overlay);
  }

  /** A process in the switch's network namespace. */
  get pid(): number {
    return this.#namespaces.pid;
  }

  /** Gives the network namespace of a process the interface `eth0`. */
  async connect(port: string, pid: number): Promise<void> {
    // Only the network namespace is entered, because the switch has other process IDs.
    const add = [
      'link',
      'add',
      port,
      'master',
      'lan',
      'up',
      'type',
      'veth',
      'peer',
      'name',
      'eth0',
      'netns',
      String(pid),
    ];
    await run('nsenter', [`--target=${this.#namespaces.pid}`, '--net', 'ip', ...add]);
  }

  async setLink(port: string, state: 'up' | 'down'): Promise<void> {
    await this.#namespaces.sh(`ip link set ${port} ${state}`);
  }

  /** Runs a script on the switch, which is a machine on the LAN without an agent. */
  sh(script: string, ...args: readonly string[]): Promise<string> {
    return this.#namespaces.sh(script, ...args);
  }

  async disconnect(port: string): Promise<void> {
    await this.#namespaces.sh(`ip link delete ${port}`);
  }

  close(): Promise<void> {
    return this.#namespaces.destroy();
  }
}

export interface MachineOptions {
  readonly name: string;
  /** An address in the /24 network of the gateway. */
  readonly address: string;
  /** The directory for the machine's disk. Its file `pid` names a process of the machine while it runs. */
  readonly directory: string;
  readonly dockerdArgs: readonly string[];
  /** Runs the system's dockerd instead of the unpacked one. */
  readonly hasSystemDocker?: boolean;
  /** A script that runs in the shell that starts Docker. It may change `PATH`. */
  readonly beforeDocker?: string;
}

export class Machine {
  readonly name: string;
  readonly address: string;
  readonly #options: MachineOptions;
  readonly #lan: Switch;
  #namespaces: Namespaces | undefined;

  constructor(lan: Switch, options: MachineOptions) {
    this.#lan = lan;
    this.#options = options;
    this.name = options.name;
    this.address = options.address;
    mkdirSync(join(options.directory, 'home'), { recursive: true });
    writeFileSync(join(options.directory, 'resolv.conf'), `nameserver ${lan.gateway}\n`);
  }

  get isRunning(): boolean {
    return this.#namespaces !== undefined;
  }

  async boot(): Promise<void> {
    const { name, directory } = this.#options;
    const { overlay } = this.#lan;
    const address = overlay?.lanAddressOf(this) ?? this.address;
    const namespaces = (this.#namespaces = await Namespaces.create());
    writeFileSync(join(directory, 'pid'), String(namespaces.pid));
    await this.#lan.connect(name, namespaces.pid);
    // The interface keeps its hardware address, so that the neighbours' ARP entries stay valid.
    await this.sh(`
      hostname ${name}
      mount --bind ../resolv.conf /etc/resolv.conf
      mount -t tmpfs -o mode=755 run /run
      ip link set lo up
      ip link set eth0 address 02:00:00:00:00:${address.split('.')[3]} up
      ip address add ${address}/24 dev eth0
      ip route add default via ${this.#lan.gateway}`);
    await overlay?.start(this);
    await this.startDocker();
  }

  async startDocker(): Promise<void> {
    const { name, directory, dockerdArgs, hasSystemDocker = false, beforeDocker = '' } = this.#options;
    // In Docker's default cgroup, the containers of all hosts would together get the CPU share of one outside process.
    const options = [
      `--data-root=${directory}/docker`,
      `--cgroup-parent=/portolan-${name}/docker`,
      ...defaultDockerdArgs(hasSystemDocker ? 'system' : 'docker-28'),
      ...dockerdArgs,
    ];
    await this.sh(`
      ${hasSystemDocker ? 'PATH=/usr/sbin:/usr/bin:/sbin:/bin' : ''}
      ${beforeDocker}
      setsid dockerd ${options.join(' ')} >>../dockerd.log 2>&1 &`);
    await pollCommand(`Docker on ${name}`, () => this.docker('version').catch(() => false as const), daemonMsMax);
  }

  /** Runs a script in the home directory and returns its trimmed output. */
  sh(script: string, ...args: readonly string[]): Promise<string> {
    if (this.#namespaces === undefined) return Promise.reject(new Error(`${this.name} is switched off`));
    return this.#namespaces.sh(`cd ${this.#options.directory}/home\n${script}`, ...args);
  }

  docker(...args: readonly string[]): Promise<string> {
    return this.sh('exec docker "$@"', ...args);
  }

  setLink(state: 'up' | 'down'): Promise<void> {
    return this.#lan.setLink(this.name, state);
  }

  /** Stops Docker and its containers as a shutdown of the system does. */
  async stopDocker(): Promise<void> {
    await this.sh('kill $(cat /run/docker.pid)');
    const hasStopped = async (): Promise<boolean> => (await this.sh('cat /run/docker.pid || true')) === '';
    await waitUntil(`Docker on ${this.name} to stop`, hasStopped, daemonMsMax);
  }

  async shutDown(): Promise<void> {
    await this.stopDocker();
    await this.cutPower();
  }

  /** The cable goes first, because a host without power closes no connections. */
  async cutPower(): Promise<void> {
    const namespaces = this.#namespaces;
    this.#namespaces = undefined;
    if (namespaces === undefined) return;
    await this.#lan.disconnect(this.name);
    await namespaces.destroy();
  }
}
