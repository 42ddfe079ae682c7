/** A registry on the LAN that needs a login. The hosts are never logged in. */
import { symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { dockerConfigDir } from '../../helpers/engine/engine-programs.ts';
import type { Machine } from '../production/machine.ts';
import { pollCommand } from '../support/poll-command.ts';
import { importApp } from './two-hosts.ts';

/** The hash has bcrypt's lowest cost, because the registry computes it for each request. */
const account = {
  name: 'ci',
  password: 'secret',
  hash: '$2b$04$abcdefghijklmnopqrstuu2r9OfJnfCsdneAXAGHnS4UpFFP8WIrW',
};
/** How long the registry may take to start on a busy machine, in ms. */
const startMsMax = 60_000;

export class Registry {
  readonly address: string;
  /** The assignment of a shell variable with which the Docker CLI is logged in. */
  readonly login: string;
  readonly #machine: Machine;

  private constructor(machine: Machine, directory: string) {
    this.address = `${machine.address}:5000`;
    this.login = `DOCKER_CONFIG=${directory}`;
    this.#machine = machine;
  }

  /** @param machine It keeps the pushed images, so it must not be one whose pulls are tested. */
  static async start(machine: Machine, directory: string): Promise<Registry> {
    const registry = new Registry(machine, directory);
    const settings = {
      version: '0.1',
      storage: { filesystem: { rootdirectory: join(directory, 'images') } },
      http: { addr: registry.address },
      auth: { htpasswd: { realm: 'test', path: join(directory, 'htpasswd') } },
    };
    writeFileSync(join(directory, 'registry.yaml'), JSON.stringify(settings));
    writeFileSync(join(directory, 'htpasswd'), `${account.name}:${account.hash}\n`);
    symlinkSync(join(dockerConfigDir, 'cli-plugins'), join(directory, 'cli-plugins'));
    await machine.sh(`
      command -v docker-registry || { echo 'run test/engine/support/install.sh' >&2; exit 1; }
      setsid docker-registry serve ${directory}/registry.yaml >registry.log 2>&1 &`);
    const logIn = `${registry.login} docker login -u ${account.name} -p ${account.password} ${registry.address}`;
    await pollCommand('a login to the registry', () => machine.sh(logIn).catch(() => false as const), startMsMax);
    return registry;
  }

  /** Creates or moves a tag. The image is like `acme/app`, and has the variable `VERSION`. */
  async push(image: string, version: string): Promise<void> {
    await importApp(this.#machine, image, `ENV VERSION=${version}`);
    await this.#machine.sh(`${this.login} docker push -q ${image}`);
  }
}
