/** A server and a client that a workstation sets up with deploy/cluster.sh of any release. */
import { chmodSync, mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { engineSkipReason } from '../../helpers/engine/dockerd.ts';
import { BuildEngine, buildSkipReason, repository } from '../../helpers/engine/images/base-images.ts';
import { preinstallImage, type Release } from '../calls-by-name/releases.ts';
import { type Machine, Switch } from '../production/machine.ts';
import { asReleased, SshMachine, Workstation } from '../production/workstation.ts';

export const skipReason = engineSkipReason({ kind: 'docker-28' }) ?? (await buildSkipReason());

const dockerdArgs = [
  '--bip=172.17.0.1/16',
  // Docker's default pools have room for only 31 networks.
  '--default-address-pool=base=172.20.0.0/16,size=24',
  // A registry on the LAN has no certificate.
  '--insecure-registry=10.0.0.0/24',
];
const busybox = join(repository, '.cache/base-images/busybox-1.36.tar');
/** The settings of the image `acme/app`. */
const appSettings = ['CMD ["httpd", "-f", "-p", "8000"]', 'EXPOSE 8000', 'STOPSIGNAL SIGKILL'];

/** Creates an image like `acme/app`, with further Dockerfile instructions. */
export async function importApp(machine: Machine, image: string, ...settings: readonly string[]): Promise<void> {
  await machine.docker('import', ...[...appSettings, ...settings].map((each) => `--change=${each}`), busybox, image);
}

export class TwoHosts {
  readonly workstation: Workstation;
  readonly hosts: readonly [server: Machine, client: Machine];
  readonly lan: Switch;
  readonly #build: BuildEngine;
  readonly #machines: Machine[] = [];
  readonly #directory = mkdtempSync(join(tmpdir(), 'portolan-two-hosts-'));

  private constructor(lan: Switch, build: BuildEngine) {
    this.lan = lan;
    this.#build = build;
    // The user who logs in to the hosts must be able to reach its home directories.
    chmodSync(this.#directory, 0o755);
    const directory = join(this.#directory, 'workstation');
    const projects = join(this.#directory, 'projects');
    this.workstation = new Workstation({ directory, projects, lan, dockerHost: build.engine.host, repository });
    this.hosts = [this.addMachine('server'), this.addMachine('client')];
  }

  static async create(): Promise<TwoHosts> {
    return new TwoHosts(await Switch.create(), await BuildEngine.start({ kind: 'docker-28', agentImage: 'cached' }));
  }

  addMachine(name: string): Machine {
    const address = `10.0.0.${11 + this.#machines.length}`;
    const options = { name, address, directory: join(this.#directory, name), dockerdArgs };
    this.#machines.push(new SshMachine(this.lan, options, this.workstation));
    return this.#machines.at(-1)!;
  }

  /** Boots all machines, and creates the cluster on the first two. */
  async setUp(release: Release): Promise<void> {
    const boot = async (machine: Machine): Promise<void> => {
      await preinstallImage(join(this.#directory, machine.name), release);
      await machine.boot();
      await machine.docker('import', busybox, 'busybox');
      await importApp(machine, 'acme/app');
    };
    await Promise.all([...this.#machines.map(boot), this.#load(release)]);
    await this.run(release, `setup ${this.hosts[0].address}`);
    await this.run(release, `add ${this.hosts[1].address}`);
  }

  async upgrade(release: Release): Promise<void> {
    await this.#load(release);
    await this.run(release, 'upgrade');
  }

  /** Runs the script of a release, and returns all of its output. */
  run({ directory, image }: Release, command: string, variables = ''): Promise<string> {
    const script = `${directory === repository ? '' : asReleased} ${directory}/deploy/cluster.sh`;
    return this.workstation.type(`${variables} PORTOLAN_IMAGE=${image} ${script} ${command} 2>&1`);
  }

  /** Creates a directory that all machines see, and that `close` removes. */
  createDirectory(name: string): string {
    const directory = join(this.#directory, 'projects', name);
    mkdirSync(directory, { recursive: true });
    return directory;
  }

  /** Writes a project's files, and returns the path of its Compose file. */
  write(
    project: Readonly<Record<string, unknown>> & { readonly name: string },
    files: Readonly<Record<string, string>> = {},
  ): string {
    const directory = this.createDirectory(project.name);
    for (const [name, text] of Object.entries({ 'compose.yaml': JSON.stringify(project), ...files }))
      writeFileSync(join(directory, name), text);
    return join(directory, 'compose.yaml');
  }

  /** Lists a project's containers. Each line begins with the service, and changes if the container starts or stops. */
  async containersOf(project: string): Promise<string[]> {
    const format =
      '{{index .Config.Labels "com.docker.compose.service"}} {{.Id}} {{.State.StartedAt}} {{.State.Status}}';
    const list = 'docker ps -aq -f "label=com.docker.compose.project=$1" | xargs -r docker inspect -f "$2"';
    const outputs = await Promise.all(this.hosts.map((host) => host.sh(list, project, format)));
    return outputs.flatMap((output) => output.split('\n').filter(Boolean)).sort();
  }

  async close(): Promise<void> {
    // Removing the containers also removes their cgroups, which are outside of the machines' namespaces.
    await Promise.allSettled(this.#machines.map((machine) => machine.sh('docker ps -aq | xargs -r docker rm -f')));
    for (const machine of this.#machines) await machine.cutPower();
    await Promise.all([this.lan.close(), this.#build.engine.close()]);
    await rm(this.#directory, { recursive: true, force: true });
  }

  async #load({ directory, archive }: Release): Promise<void> {
    if (directory !== repository) await this.#build.engine.docker('load', '-q', '-i', archive);
  }
}
