/**
 * Provides the operating system of a simulated container instance. It is a mount namespace with a private `/etc` and
 * `/run`, which the instance's Docker engine shares. The user data can therefore write to the real paths without
 * changing the machine.
 */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { TestEngine } from '../../../helpers/engine/dockerd.ts';
import { programDirs } from '../../../helpers/engine/engine-programs.ts';

const run = promisify(execFile);

/**
 * The script that sets up the mount namespace. Its final `cat` keeps the namespace alive until standard input closes,
 * which also happens if the test process dies.
 */
const setup = `
mount -t tmpfs tmpfs /run
mkdir /run/etc-changes /run/etc-work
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

  /** Runs user data as cloud-init does, and returns its output. Rejects if the script fails. */
  async runUserData(
    engine: TestEngine,
    script: string,
    variables: Readonly<Record<string, string>> = {},
  ): Promise<string> {
    await writeFile(this.path('/run/user-data'), script);
    return this.#runScript(engine, ['bash', '/run/user-data'], variables);
  }

  /** Runs the command of a systemd unit once, and returns its output. Rejects if the command fails. */
  async runUnit(engine: TestEngine, unit: string, variables: Readonly<Record<string, string>> = {}): Promise<string> {
    const text = await readFile(this.path(`/etc/systemd/system/${unit}`), 'utf8');
    return this.#runScript(engine, /^ExecStart=(.+)$/m.exec(text)![1]!.split(' '), variables);
  }

  async #runScript(
    engine: TestEngine,
    command: readonly string[],
    variables: Readonly<Record<string, string>>,
  ): Promise<string> {
    return this.exec(engine, command, { PORTOLAN_OPEN_FILES: String(await openFilesMax()), ...variables });
  }

  close(): void {
    this.#holder.stdin?.end();
  }
}
