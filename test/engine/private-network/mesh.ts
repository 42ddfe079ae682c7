/** Three hosts whose only interface is public, and a workstation that names them by their addresses in the tunnel. */
import { chmodSync, mkdtempSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { repository } from '../../helpers/engine/images/base-images.ts';
import { currentRelease, preinstallImage } from '../calls-by-name/releases.ts';
import type { Machine, Switch } from '../production/machine.ts';
import { SshMachine, Workstation } from '../production/workstation.ts';
import { publicAddresses, type Tunnel } from './tunnel.ts';

export class Mesh {
  readonly workstation: Workstation;
  readonly hosts: readonly [Machine, Machine, Machine];
  readonly #lan: Switch;
  readonly #directory = mkdtempSync(join(tmpdir(), 'portolan-mesh-'));

  /** @param dockerHost the workstation's engine. */
  constructor(lan: Switch, tunnel: Tunnel, dockerHost: string) {
    this.#lan = lan;
    chmodSync(this.#directory, 0o755);
    const hostNames = Object.fromEntries(publicAddresses.map((address) => [tunnel.addressOf({ address }), address]));
    const directory = join(this.#directory, 'workstation');
    this.workstation = new Workstation({ directory, lan, dockerHost, repository, hostNames });
    this.workstation.skipBuilds();
    const machine = (name: string, address: string): Machine =>
      new SshMachine(lan, { name, address, directory: join(this.#directory, name), dockerdArgs: [] }, this.workstation);
    const [a, b, c] = publicAddresses;
    this.hosts = [machine('host-a', a), machine('host-b', b), machine('host-c', c)];
  }

  /** Saves deploy/cluster.sh from copying the agent's image to each host, which engine/production tests. */
  async preinstallImages(): Promise<void> {
    const release = await currentRelease();
    await Promise.all(this.hosts.map(({ name }) => preinstallImage(join(this.#directory, name), release)));
  }

  async close(): Promise<void> {
    // The containers' cgroups are outside of the machines' namespaces.
    await Promise.allSettled(this.hosts.map((host) => host.sh('docker ps -aq | xargs -r docker rm -f')));
    await Promise.all(this.hosts.map((host) => host.cutPower()));
    await this.#lan.close();
    await rm(this.#directory, { recursive: true, force: true });
  }
}
