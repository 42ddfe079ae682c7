/**
 * Provides a Docker engine for tests. If DOCKER_HOST is set, that engine is used. Otherwise the suite starts a
 * dedicated dockerd with separate data, socket and network namespace, because two daemons in one namespace would
 * overwrite each other's firewall rules. It is reachable at `hostAddress` through a veth pair. Tests never kill the
 * machine's engine. `engine-programs.ts` selects the version of Docker, or Podman.
 */
import { execFile, spawn } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { chmod, mkdir, mkdtemp, open, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { waitUntil } from '../wait.ts';
import { EngineApi } from '../engine-api.ts';
import {
  defaultDockerdArgs,
  defaultEngineKind,
  engineEnv,
  type EngineKind,
  installationStamp,
  programDirs,
} from './engine-programs.ts';
import { importImages } from './images/busybox-images.ts';
import { copyImageStore } from './images/image-store.ts';
import { configurePodman, endMonitors, podmanServiceCommand } from './podman.ts';

const run = promisify(execFile);

/** The user's original DOCKER_HOST, or "" if it was not set. vitest.config.ts hides the variable from the tests. */
const externalEngine = process.env['PORTOLAN_TEST_ENGINE'] ?? '';

/** The startup timeout of a daemon on a busy machine, in ms. */
const startMsMax = 60_000;
const stopMsMax = 20_000;
/**
 * The maximum number of concurrent daemons. Each daemon reserves a slot number below this, which becomes the third byte
 * of its IP addresses.
 */
const slotsMax = 200;

/**
 * Returns the reason why no engine is available, or undefined if one is. With CI=true it throws instead, because CI
 * must not skip tests.
 */
export function engineSkipReason(options: Pick<EngineOptions, 'own' | 'kind'> = {}): string | undefined {
  const reason = findSkipReason(isExternal(options) ? undefined : (options.kind ?? defaultEngineKind));
  if (reason !== undefined && process.env['CI'] === 'true') throw new Error(`engine tests cannot run: ${reason}`);
  if (reason !== undefined) console.log(`engine tests skipped: ${reason}`);
  return reason;
}

/** @param kind The kind of engine to start, or undefined if the tests use the external engine at DOCKER_HOST. */
function findSkipReason(kind: EngineKind | undefined): string | undefined {
  const tools = ['docker', 'busybox'];
  if (kind !== undefined) {
    if (process.getuid?.() !== 0) return 'starting a dockerd needs root; or set DOCKER_HOST';
    const stamp = installationStamp(kind);
    if (stamp !== undefined && !existsSync(stamp))
      return `${kind} is not installed; run test/engine/support/install.sh`;
    tools.push('dockerd', 'ip', 'iptables', 'nsenter');
  }
  const folders = (process.env['PATH'] ?? '').split(':').concat('/usr/sbin', '/sbin', programDirs(kind ?? 'system'));
  const missing = tools.filter((tool) => !folders.some((folder) => existsSync(join(folder, tool))));
  return missing.length === 0 ? undefined : `no ${missing.join(', ')} here; run test/engine/support/install.sh`;
}

interface EngineOptions {
  /** Always starts a dedicated engine and ignores DOCKER_HOST, for tests that kill the engine. */
  readonly own?: boolean;
  /** Starts a dedicated engine of this kind instead of the default one. */
  readonly kind?: EngineKind;
  readonly liveRestore?: boolean;
  /** Additional arguments for dockerd. */
  readonly args?: readonly string[];
  /**
   * The file of the mount namespace in which a dedicated daemon runs. The host paths of bind mounts are resolved in
   * that namespace.
   */
  readonly mountNamespace?: string;
  /** The image store with whose images a dedicated Docker daemon starts, if that store exists. */
  readonly imageStore?: string | undefined;
}

function isExternal({ own, kind }: EngineOptions): boolean {
  return own !== true && kind === undefined && externalEngine !== '';
}

export interface TestEngine {
  readonly kind: EngineKind;
  /** `unix:///…/docker.sock` or DOCKER_HOST. */
  readonly host: string;
  /**
   * Whether the test started the daemon. {@link killDaemon}, {@link startDaemon} and {@link stopDaemon} work only then.
   */
  readonly own: boolean;
  /** The address at which tests reach published ports. */
  readonly hostAddress: string;
  /**
   * The IPv6 equivalent of `hostAddress`, from the address range for documentation. It is "" for an external engine.
   */
  readonly hostAddressV6: string;
  /** The network interface that has `hostAddress` and `hostAddressV6`. It is "" for an external engine. */
  readonly hostInterface: string;
  /** The network namespace file for `nsenter --net=`. It is "" for an external engine. */
  readonly netns: string;
  /** The PID of the daemon, or 0 if it is external or not running. */
  readonly pid: number;
  /** Sends requests without starting the Docker CLI. */
  readonly api: EngineApi;
  /** Runs the Docker CLI and returns its trimmed stdout. */
  docker(...args: string[]): Promise<string>;
  /** Runs the Podman CLI against a Podman engine, for commands that Docker lacks. */
  podman(...args: string[]): Promise<string>;
  /** Runs `docker run -d …` and returns the container ID. {@link close} removes the container. */
  run(...args: string[]): Promise<string>;
  /** Returns the command lines of the container's processes, from `docker top`. */
  top(container: string): Promise<string[]>;
  /**
   * Sends SIGKILL to the daemon. With live restore, its containers keep running. Without live restore, they run until
   * the daemon starts again.
   */
  killDaemon(): Promise<void>;
  /** Sends SIGTERM to the daemon and waits for it to exit. */
  stopDaemon(): Promise<void>;
  startDaemon(): Promise<void>;
  /** Returns the daemon's log. */
  log(): string;
  /** Removes the containers that {@link run} started. A dedicated daemon is also stopped and its files are removed. */
  close(): Promise<void>;
}

export async function startEngine(options: EngineOptions = {}): Promise<TestEngine> {
  const engine = isExternal(options)
    ? new ExternalEngine(externalEngine, 'system')
    : await DedicatedEngine.create(options);
  try {
    await importImages((...args) => engine.docker(...args), engine.kind === 'podman-5');
  } catch (error) {
    await engine.close();
    throw error;
  }
  return engine;
}

class ExternalEngine implements TestEngine {
  readonly host: string;
  readonly kind: EngineKind;
  readonly own: boolean = false;
  readonly api: EngineApi;
  readonly #containers: string[] = [];

  constructor(host: string, kind: EngineKind) {
    this.host = host;
    this.kind = kind;
    this.api = new EngineApi(host);
  }

  get hostAddress(): string {
    return '127.0.0.1';
  }

  get hostAddressV6(): string {
    return '';
  }

  get hostInterface(): string {
    return '';
  }

  get netns(): string {
    return '';
  }

  get pid(): number {
    return 0;
  }

  async docker(...args: string[]): Promise<string> {
    const { stdout } = await run('docker', ['-H', this.host, ...args], {
      env: engineEnv(this.kind),
      maxBuffer: 64 << 20,
    });
    return stdout.trim();
  }

  async podman(...args: string[]): Promise<string> {
    return (await run('podman', ['--url', this.host, ...args], { env: engineEnv(this.kind) })).stdout.trim();
  }

  async run(...args: string[]): Promise<string> {
    const id = await this.docker('run', '-d', ...args);
    this.#containers.push(id);
    return id;
  }

  async top(container: string): Promise<string[]> {
    return (await this.docker('top', container, '-o', 'pid,args'))
      .split('\n')
      .slice(1)
      .map((line) => line.trim().replace(/^\d+\s+/, ''));
  }

  killDaemon(): Promise<void> {
    return Promise.reject(new Error('an external engine cannot be killed'));
  }

  stopDaemon(): Promise<void> {
    return Promise.reject(new Error('an external engine cannot be stopped'));
  }

  startDaemon(): Promise<void> {
    return Promise.reject(new Error('an external engine cannot be started'));
  }

  log(): string {
    return '';
  }

  async close(): Promise<void> {
    for (const id of this.#containers) await this.docker('rm', '-fv', id).catch(() => undefined);
  }
}

class DedicatedEngine extends ExternalEngine {
  override readonly own = true;
  readonly #dir: string;
  readonly #slot: number;
  readonly #args: readonly string[];
  #mountNamespace: string | undefined;
  #pid = 0;
  #exited: Promise<void> = Promise.resolve();

  static async create(options: EngineOptions): Promise<DedicatedEngine> {
    const slot = await takeSlot();
    const dir = await mkdtemp(join(tmpdir(), 'portolan-engine-'));
    // The socket gets its own directory, so that agents in containers can mount that directory.
    await mkdir(join(dir, 'socket'));
    await chmod(dir, 0o711);
    const engine = new DedicatedEngine(options.kind ?? defaultEngineKind, dir, slot, [
      ...(options.liveRestore ? ['--live-restore'] : []),
      ...(options.args ?? []),
    ]);
    engine.#mountNamespace = options.mountNamespace;
    try {
      if (options.imageStore !== undefined) await copyImageStore(options.imageStore, join(dir, 'data'));
      await engine.startDaemon();
    } catch (error) {
      await engine.close();
      throw error;
    }
    return engine;
  }

  private constructor(kind: EngineKind, dir: string, slot: number, args: readonly string[]) {
    super(`unix://${dir}/socket/docker.sock`, kind);
    this.#dir = dir;
    this.#slot = slot;
    this.#args = args;
  }

  override get hostAddress(): string {
    return `10.213.${this.#slot}.2`;
  }

  override get hostAddressV6(): string {
    return `${prefixV6(this.#slot)}::2`;
  }

  override get hostInterface(): string {
    return `ptl${this.#slot}b`;
  }

  override get netns(): string {
    return `/var/run/netns/${namespaceOf(this.#slot)}`;
  }

  override get pid(): number {
    return this.#pid;
  }

  async #daemonCommand(): Promise<{ argv: readonly string[]; env: NodeJS.ProcessEnv }> {
    const slot = this.#slot;
    const env = engineEnv(this.kind);
    if (this.kind === 'podman-5') {
      const variables = await configurePodman(this.#dir, `10.214.${slot}.0/24`);
      return { argv: podmanServiceCommand(this.host), env: { ...env, ...variables } };
    }
    const argv = [
      'dockerd',
      `--host=${this.host}`,
      `--data-root=${this.#dir}/data`,
      `--exec-root=${this.#dir}/exec`,
      `--pidfile=${this.#dir}/docker.pid`,
      `--bip=10.214.${slot}.1/24`,
      `--default-address-pool=base=10.${216 + (slot >> 6)}.${(slot & 63) * 4}.0/22,size=26`,
      ...defaultDockerdArgs(this.kind),
      ...this.#args,
    ];
    return { argv, env };
  }

  override async startDaemon(): Promise<void> {
    const log = await open(join(this.#dir, 'dockerd.log'), 'a');
    const { argv, env } = await this.#daemonCommand();
    const mount = this.#mountNamespace === undefined ? [] : [`--mount=${this.#mountNamespace}`];
    // `ip netns exec` is not used, because it mounts a new /sys that hides the cgroups.
    const child = spawn('nsenter', [`--net=${this.netns}`, ...mount, ...argv], {
      env,
      stdio: ['ignore', log.fd, log.fd],
      detached: true,
    });
    let ended = false;
    this.#exited = new Promise((resolve) => {
      child.once('exit', () => {
        ended = true;
        this.#pid = 0;
        resolve();
      });
    });
    await log.close();
    this.#pid = child.pid ?? 0;
    await waitUntil(
      'dockerd to respond',
      async () => {
        if (ended) throw new Error(`dockerd ended at its start:\n${this.log().slice(-2000)}`);
        return this.api.ping().then(
          () => true,
          () => false,
        );
      },
      startMsMax,
    );
  }

  override async killDaemon(): Promise<void> {
    process.kill(this.#pid, 'SIGKILL');
    await this.#exited;
    // Stop the daemon's containerd if it still runs, and delete its PID file. Otherwise, if PID 1 does not reap the
    // process, the next daemon would mistake the zombie for a live containerd.
    await this.#endContainerd();
  }

  override async stopDaemon(): Promise<void> {
    if (this.#pid === 0) return;
    const pid = this.#pid;
    process.kill(pid, 'SIGTERM');
    const timer = setTimeout(() => {
      if (this.#pid === pid) process.kill(pid, 'SIGKILL');
    }, stopMsMax);
    await this.#exited;
    clearTimeout(timer);
  }

  override log(): string {
    return readFileSync(join(this.#dir, 'dockerd.log'), 'utf8');
  }

  override async close(): Promise<void> {
    if (this.#pid !== 0) {
      await this.api.removeContainers().catch(() => undefined);
      await this.stopDaemon();
    }
    await (this.kind === 'podman-5' ? endMonitors(this.#dir) : this.#endContainerd());
    // Container mounts that a killed daemon left behind would keep the folder busy.
    const mounts = (await readFile('/proc/self/mounts', 'utf8')).split('\n').map((line) => line.split(' ')[1] ?? '');
    for (const mount of mounts.filter((path) => path.startsWith(`${this.#dir}/`)).toReversed()) {
      await run('umount', ['-l', mount]).catch(() => undefined);
    }
    // Podman starts a cleanup process after a container has ended. It can outlive the service, and logs in the folder.
    await rm(this.#dir, { recursive: true, force: true, maxRetries: 10 });
    await freeSlot(this.#slot);
  }

  /** Stops this daemon's containerd, which is identified by its PID file. */
  async #endContainerd(): Promise<void> {
    const pidFile = join(this.#dir, 'exec/containerd/containerd.pid');
    const pid = Number(await readFile(pidFile, 'utf8').catch(() => ''));
    if (pid > 1 && (await readFile(`/proc/${pid}/cmdline`, 'utf8').catch(() => '')).includes(this.#dir)) {
      process.kill(pid, 'SIGTERM');
    }
    await waitUntil('containerd to end', () => !isAlive(pid), stopMsMax);
    await rm(pidFile, { force: true });
  }
}

/** Returns whether the process exists and is not a zombie. */
function isAlive(pid: number): boolean {
  try {
    return !/^\d+ \(.*\) Z/.test(readFileSync(`/proc/${pid}/stat`, 'utf8'));
  } catch {
    return false;
  }
}

function namespaceOf(slot: number): string {
  return `portolan-${slot}`;
}

/** Returns the slot's /64 prefix. It is in the documentation range, so the addresses are not routed anywhere else. */
function prefixV6(slot: number): string {
  return `2001:db8:213:${slot.toString(16)}`;
}

/**
 * Reserves a free slot number and creates its network namespace and veth pair. Creating the namespace fails if its name
 * exists, so concurrent tests cannot get the same slot.
 */
async function takeSlot(): Promise<number> {
  for (let slot = 1; slot < slotsMax; slot++) {
    const name = namespaceOf(slot);
    const taken = await run('ip', ['netns', 'add', name]).then(
      () => false,
      () => true,
    );
    if (taken) continue;
    const [outside, inside] = [`ptl${slot}a`, `ptl${slot}b`];
    const inner = (...args: string[]): Promise<unknown> => run('ip', ['-n', name, ...args]);
    // Delete any leftover veth pair of this slot. A deleted namespace keeps its pair until its last process exits.
    await run('ip', ['link', 'delete', outside]).catch(() => undefined);
    await run('ip', ['link', 'add', outside, 'type', 'veth', 'peer', 'name', inside, 'netns', name]);
    await run('ip', ['address', 'add', `10.213.${slot}.1/24`, 'dev', outside]);
    await run('ip', ['link', 'set', outside, 'up']);
    await inner('link', 'set', 'lo', 'up');
    await inner('address', 'add', `10.213.${slot}.2/24`, 'dev', inside);
    await inner('link', 'set', inside, 'up');
    // Errors are ignored, so that a kernel without IPv6 fails only the tests that need IPv6.
    const v6 = `${prefixV6(slot)}::`;
    await run('ip', ['address', 'add', `${v6}1/64`, 'dev', outside, 'nodad']).catch(() => undefined);
    await inner('address', 'add', `${v6}2/64`, 'dev', inside, 'nodad').catch(() => undefined);
    await inner('route', 'add', 'default', 'via', `10.213.${slot}.1`);
    return slot;
  }
  throw new Error(`all ${slotsMax} namespaces portolan-N are taken; remove those of ended tests with: ip netns delete`);
}

async function freeSlot(slot: number): Promise<void> {
  await run('ip', ['netns', 'delete', namespaceOf(slot)]).catch(() => undefined);
}
