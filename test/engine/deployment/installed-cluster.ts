/** Three hosts without agents, and a workstation that has only the installed package and a project's directory. */
import type { ChildProcessWithoutNullStreams } from 'node:child_process';
import { chmodSync, mkdirSync, mkdtempSync, readFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { BuildEngine, repository } from '../../helpers/engine/images/base-images.ts';
import { installPackage } from '../../helpers/installed-package.ts';
import { commandBlocks } from '../../helpers/manual-blocks.mjs';
import { buildArchives, importArguments } from '../production/images.ts';
import { type Machine, Switch } from '../production/machine.ts';
import { SshMachine, Workstation } from '../production/workstation.ts';

export const addresses = ['10.0.0.11', '10.0.0.12', '10.0.0.13'] as const;
const busybox = join(repository, '.cache/base-images/busybox-1.36.tar');
/** Like the official image, PostgreSQL's starts as root to become the owner of a directory that Docker has created. */
const startAsRoot = [
  '--change=USER 0',
  `--change=CMD ["sh", "-ec", "chown postgres $PGDATA; exec su postgres -c 'exec sh -e /start-postgres'"]`,
];

export class InstalledCluster {
  readonly hosts: readonly Machine[];
  readonly #directory = mkdtempSync(join(tmpdir(), 'portolan-installed-'));
  /** The working directory of the workstation's commands. */
  readonly projectDirectory = join(this.#directory, 'shop');
  readonly #workstation: Workstation;
  readonly #lan: Switch;
  readonly #build: BuildEngine;
  #bin = '';

  private constructor(lan: Switch, build: BuildEngine) {
    this.#lan = lan;
    this.#build = build;
    // The user who logs in to the hosts must be able to reach its home directories.
    chmodSync(this.#directory, 0o755);
    mkdirSync(this.projectDirectory);
    const directory = join(this.#directory, 'workstation');
    this.#workstation = new Workstation({
      directory,
      projects: this.projectDirectory,
      lan,
      dockerHost: build.engine.host,
      repository: this.projectDirectory,
    });
    this.hosts = addresses.map((address, index) => {
      const name = `installed-${index + 1}`;
      const options = { name, address, directory: join(this.#directory, name), dockerdArgs: ['--bip=172.17.0.1/16'] };
      return new SshMachine(lan, options, this.#workstation);
    });
  }

  static async create(): Promise<InstalledCluster> {
    return new InstalledCluster(await Switch.create(), await BuildEngine.start({ kind: 'docker-28' }));
  }

  /** Installs the package, and boots the hosts with the images `postgres:17` and `acme/web`, which has `psql` too. */
  async prepare(): Promise<void> {
    const [{ bin }] = await Promise.all([installPackage(this.#directory), buildArchives(busybox, this.#directory)]);
    this.#bin = bin;
    const postgres = importArguments(busybox, this.#directory).find((args) => args.at(-1) === 'postgres:17')!;
    const web = postgres.slice(0, -1).filter((argument) => !/^--change=(VOLUME|EXPOSE|CMD|STOPSIGNAL)/.test(argument));
    const boot = async (host: Machine): Promise<void> => {
      await host.boot();
      await host.docker('import', ...postgres, ...startAsRoot);
      await host.docker('import', '--change=EXPOSE 8000', ...web, 'acme/web');
    };
    await Promise.all(this.hosts.map(boot));
  }

  /** Runs commands on the workstation, and returns their standard output. */
  type(commands: string): Promise<string> {
    return this.#workstation.type(`PATH=${this.#bin}:$PATH; ${commands}`);
  }

  /** Runs the commands below a heading of the guide to these commands. */
  follow(heading: string): Promise<string> {
    const text = readFileSync(join(repository, 'docs/optional/deploy.md'), 'utf8');
    const { code } = commandBlocks(text.split(`## ${heading}`)[1]!)[0]!;
    return this.#workstation.paste(`PATH=${this.#bin}:$PATH; ${code}`);
  }

  /** Starts one command on the workstation. It replaces the shell, so it receives the signals to the process. */
  start(command: string): ChildProcessWithoutNullStreams {
    return this.#workstation.start(`PATH=${this.#bin}:$PATH; exec ${command}`);
  }

  async close(): Promise<void> {
    // Removing the containers also removes their cgroups, which are outside of the machines' namespaces.
    await Promise.allSettled(this.hosts.map((host) => host.sh('docker ps -aq | xargs -r docker rm -f')));
    for (const host of this.hosts) await host.cutPower();
    await Promise.all([this.#lan.close(), this.#build.engine.close()]);
    await rm(this.#directory, { recursive: true, force: true });
  }
}
