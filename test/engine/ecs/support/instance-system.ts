/**
 * Provides the operating system of a simulated container instance. It is a mount namespace with a private `/etc`, `/run`
 * and `/var/lib`, which the instance's Docker engine shares. The user data and the ECS agent's mock can therefore write
 * to the real paths without changing the machine.
 */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { TestEngine } from '../../../helpers/engine/dockerd.ts';
import { programDirs } from '../../../helpers/engine/engine-programs.ts';

const run = promisify(execFile);
const setupUnit = 'portolan-setup.service';

/**
 * The script that sets up the mount namespace. Its final `cat` keeps the namespace alive until standard input closes,
 * which also happens if the test process dies.
 */
const setup = `
mount -t tmpfs tmpfs /run
mkdir /run/etc-changes /run/etc-work /run/lib-changes /run/lib-work
mount -t overlay overlay -o lowerdir=/var/lib,upperdir=/run/lib-changes,workdir=/run/lib-work /var/lib
mount -t overlay overlay -o lowerdir=/etc,upperdir=/run/etc-changes,workdir=/run/etc-work /etc
rm -rf /etc/resolv.conf /etc/hosts /etc/portolan /etc/ecs /etc/docker
mkdir /etc/ecs
echo 'nameserver 10.0.0.2' >/etc/resolv.conf
echo '127.0.0.1 localhost' >/etc/hosts
echo ready
exec cat`;

/** Returns this process's hard limit on open files. The engine may not be able to grant more. */
export async function openFilesMax(): Promise<number> {
  return Number(/^Max open files +\d+ +(\d+)/m.exec(await readFile('/proc/self/limits', 'utf8'))?.[1] ?? 1024);
}

export class InstanceSystem {
  readonly #holder: ChildProcess;

  static async start(): Promise<InstanceSystem> {
    const holder = spawn('unshare', ['--mount', '--propagation', 'slave', 'sh', '-ec', setup], {
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    const isReady = await Promise.race([
      once(holder.stdout, 'data').then(() => true),
      once(holder, 'exit').then(() => false),
    ]);
    if (!isReady) throw new Error("cannot create the instance's mount namespace");
    return new InstanceSystem(holder);
  }

  private constructor(holder: ChildProcess) {
    this.#holder = holder;
  }

  get mountNamespace(): string {
    return `/proc/${this.#holder.pid}/ns/mnt`;
  }

  /** Translates a path on the instance to a path that the test process can open. */
  path(path: string): string {
    return `/proc/${this.#holder.pid}/root${path}`;
  }

  /** Runs a command on the instance, and returns its stdout and stderr. It does not inherit the test's environment. */
  async exec(
    engine: TestEngine,
    command: readonly string[],
    variables: Readonly<Record<string, string>> = {},
  ): Promise<string> {
    const folders = [
      join(import.meta.dirname, 'commands'),
      ...programDirs(engine.kind),
      '/usr/sbin:/usr/bin:/sbin:/bin',
    ];
    const { stdout, stderr } = await run(
      'nsenter',
      [`--net=${engine.netns}`, `--mount=${this.mountNamespace}`, ...command],
      { env: { PATH: folders.join(':'), HOME: '/run/root', ...variables } },
    );
    return (stdout + stderr).trim();
  }

  /** Runs user data as cloud-init does, and then the first attempt of the setup. Rejects if either fails. */
  async boot(engine: TestEngine, script: string, variables: Readonly<Record<string, string>> = {}): Promise<string> {
    await writeFile(this.path('/run/user-data'), script);
    const settings = { PORTOLAN_OPEN_FILES: String(await openFilesMax()), ...variables };
    const output = await this.exec(engine, ['bash', '/run/user-data'], settings);
    return `${output}\n${await this.attemptSetup(engine)}`;
  }

  /** Runs the unit that the user data has installed, and returns its output. Rejects if it fails. */
  attemptSetup(engine: TestEngine): Promise<string> {
    return this.runUnit(engine, setupUnit);
  }

  /** Runs the command of a systemd unit once, and returns its output. Rejects if the command fails. */
  async runUnit(engine: TestEngine, unit: string): Promise<string> {
    return this.exec(engine, /^ExecStart=(.+)$/m.exec(await this.#unitText(unit))![1]!.split(' '));
  }

  /** Whether `ecs.service` runs. The image enables it, so it starts after the user data unless a command prevents that. */
  get isEcsStarted(): boolean {
    const log = this.path('/run/systemctl.log');
    const calls = existsSync(log) ? readFileSync(log, 'utf8').split('\n') : [];
    return calls.findLast((call) => call.endsWith(' ecs.service'))?.startsWith('enable --now') ?? true;
  }

  /** Whether systemd would run the setup again after a failure or a reboot. */
  async willRepeatSetup(): Promise<boolean> {
    const enabled = await readdir(this.path('/etc/systemd/system/multi-user.target.wants')).catch(() => ['']);
    return enabled.includes(setupUnit) && (await this.#unitText(setupUnit)).includes('Restart=on-failure');
  }

  #unitText(unit: string): Promise<string> {
    return readFile(this.path(`/etc/systemd/system/${unit}`), 'utf8');
  }

  close(): void {
    this.#holder.stdin?.end();
  }
}
