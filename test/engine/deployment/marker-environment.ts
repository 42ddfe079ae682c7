/** Runs a history of the marker test with the installed command, on two real hosts. */
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { ComposeFile } from '../../helpers/deployment-model/compose-file.ts';
import { mountRoot, plainImage, volumesOfImage } from '../../helpers/markers/application.ts';
import { otherProjectNameOf } from '../../helpers/markers/other-project.ts';
import type {
  Environment,
  LocalFiles,
  PasteResult,
  Remainder,
  Result,
  RunningContainer,
} from '../../helpers/markers/environment.ts';
import type { Release } from '../calls-by-name/releases.ts';
import type { Machine } from '../production/machine.ts';
import { pollCommand } from '../support/poll-command.ts';
import { importApp, type TwoHosts } from './two-hosts.ts';

/** The limit for a restart of Docker and its agent, in ms. It only detects a hang. */
const restartMsMax = 180_000;

/** Each script moves the directory $1 to $2. */
const moveScripts: Readonly<Record<Remainder, string>> = {
  copy: 'cp -a "$1" "$2"',
  link: 'mv "$1" "$2"; ln -s "$2" "$1"',
  nothing: 'mv "$1" "$2"',
};

interface InspectedContainer {
  readonly State: { readonly StartedAt: string };
  readonly Config: { readonly Labels: Readonly<Record<string, string>> };
  readonly Mounts: readonly {
    readonly Name?: string;
    readonly Source: string;
    readonly Destination: string;
    readonly RW: boolean;
  }[];
}

/**
 * Gives a host its own /srv, because the machines share all other directories. Its root mount becomes shared, as under
 * systemd. Otherwise, a container that mounts a part of Docker's previous directory would not start. The host also gets
 * the application's images.
 */
export async function prepareHost(host: Machine): Promise<void> {
  await host.sh('mkdir ../srv; mount --bind ../srv /srv; mount --make-rshared /');
  for (const [image, volumes] of Object.entries(volumesOfImage)) {
    if (image !== plainImage) await importApp(host, image, `VOLUME ${JSON.stringify(volumes)}`);
  }
}

const confirmationsOf = (services: readonly string[]): string =>
  services.map((name) => `--confirm-volumes=${name}`).join(' ');

export class RealEnvironment implements Environment {
  readonly #cluster: TwoHosts;
  readonly #project: string;
  readonly #directory: string;
  readonly #portolan: string;

  constructor(cluster: TwoHosts, release: Release, project: string) {
    this.#cluster = cluster;
    this.#project = project;
    this.#directory = cluster.createDirectory(project);
    this.#portolan = `${process.execPath} ${release.directory}/dist/portolan.js`;
  }

  async writeProject(file: ComposeFile, files: LocalFiles): Promise<void> {
    rmSync(this.#directory, { recursive: true });
    this.#cluster.write({ ...file });
    for (const [path, { content }] of files) {
      mkdirSync(dirname(join(this.#directory, path)), { recursive: true });
      writeFileSync(join(this.#directory, path), content);
    }
    const tracked = [...files].flatMap(([path, { isTracked }]) => (isTracked ? path : []));
    await this.#type(`git init -q; git add compose.yaml ${tracked.join(' ')}
      git -c user.name=Test -c user.email=test@example.org commit -qm Update`);
  }

  async startWithCompose(host: string): Promise<void> {
    await this.#host(host).sh(
      'cp -a "$1" "$2"; cd "$2"; docker compose up -d',
      this.#directory,
      `/srv/${this.#project}`,
    );
  }

  async startOtherProject(host: string, file: ComposeFile): Promise<void> {
    await this.#host(host).sh('printf %s "$1" | docker compose -f - up -d', JSON.stringify(file));
  }

  async createLender(host: string, name: string, target: string): Promise<void> {
    const script = 'docker container inspect "$1" >/dev/null 2>&1 || docker create --name "$1" -v "$1:$2" "$3"';
    await this.#host(host).sh(script, name, target, plainImage);
  }

  preview(): Promise<Result> {
    return this.#run('deploy --remove-orphans --dry-run');
  }

  deploy(confirmed: readonly string[]): Promise<Result> {
    return this.#run(`deploy --remove-orphans ${confirmationsOf(confirmed)}`);
  }

  remove(confirmed: readonly string[]): Promise<Result> {
    return this.#run(`app remove ${confirmationsOf(confirmed)}`);
  }

  async moveDockerDirectory(name: string, remainder: Remainder): Promise<void> {
    const host = this.#host(name);
    const from = await host.docker('info', '--format={{.DockerRootDir}}');
    const to = from.replace(/\d*$/, (count) => String(Number(count) + 1));
    const command = await host.sh('xargs -0 </proc/$(cat /run/docker.pid)/cmdline');
    await host.stopDocker();
    await host.sh(`! mountpoint -q "$1" || umount -l "$1"; ${moveScripts[remainder]}`, from, to);
    await host.sh(`setsid ${command.replace(/--data-root=\S+/, `--data-root=${to}`)} >>../dockerd.log 2>&1 &`);
    for (const each of this.#cluster.hosts) {
      const hasLeader = () =>
        each.docker('exec', 'portolan', 'portolan', 'health', '-leader').then(
          () => true,
          () => false,
        );
      await pollCommand(`the agent on ${each.name}`, hasLeader, restartMsMax);
    }
  }

  async runningContainers(project: string): Promise<readonly RunningContainer[]> {
    const filters = ['--filter=status=running', `--filter=label=com.docker.compose.project=${project}`];
    const containersOn = async (host: Machine): Promise<RunningContainer[]> => {
      const ids = (await host.docker('ps', '--quiet', ...filters)).split('\n').filter(Boolean);
      return Promise.all(ids.map((id) => observe(host, id)));
    };
    return (await Promise.all(this.#cluster.hosts.map(containersOn))).flat();
  }

  async appendLine(host: string, path: string, line: string): Promise<void> {
    await this.#host(host).sh('echo "$2" >>"$1"', path, line);
  }

  read(host: string, path: string): Promise<string> {
    return this.#host(host).sh('[ ! -e "$1" ] || find -H "$1" -maxdepth 1 -type f -exec cat {} +', path);
  }

  async rename(host: string, path: string, newPath: string): Promise<void> {
    await this.#host(host).sh('[ ! -e "$1" ] || mv "$1" "$2"', path, newPath);
  }

  async paste(command: string): Promise<PasteResult> {
    const output = await this.#type(`${command} || echo 'The command has failed.'`);
    if (!output.endsWith('The command has failed.')) return 'completed';
    if (output.includes('The new place has files.')) return 'found files';
    throw new Error(output);
  }

  async close(): Promise<void> {
    for (const project of [otherProjectNameOf(this.#project), this.#project])
      await Promise.all(this.#cluster.hosts.map((host) => host.docker('compose', '-p', project, 'down')));
  }

  #host(name: string): Machine {
    return this.#cluster.hosts.find(({ address }) => address === name)!;
  }

  #type(commands: string): Promise<string> {
    return this.#cluster.workstation.type(`exec 2>&1; cd ${this.#directory}\n${commands}`);
  }

  async #run(command: string): Promise<Result> {
    const lines = (await this.#type(`set +e; ${this.#portolan} ${command}; echo $?`)).split('\n');
    const exitCode = lines.pop();
    const output = lines.join('\n');
    if (exitCode === '0') return { status: 'succeeded', output };
    return { status: /^SERVICE +HOST/m.test(output) ? 'failed' : 'refused', output };
  }
}

/** Reads the files from within the container. */
async function observe(host: Machine, id: string): Promise<RunningContainer> {
  const [{ Config, Mounts, State }] = JSON.parse(await host.docker('inspect', id)) as [InspectedContainer];
  const script = `for path in $(find ${mountRoot} -type f); do printf %s= "$path"; cat "$path"; printf ';'; done`;
  const listing = await host.docker('exec', id, 'sh', '-c', script);
  return {
    service: Config.Labels['com.docker.compose.service']!,
    host: host.address,
    run: `${id} ${State.StartedAt}`,
    mounts: Mounts.map(({ Name, Source, Destination, RW }) => ({
      target: Destination,
      hostPath: Source,
      volume: Name,
      isWritable: RW,
    })),
    files: new Map([...listing.matchAll(/(.*?)=(.*?);/gs)].map(([, path, content]) => [path!, content!])),
  };
}
