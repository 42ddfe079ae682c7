/**
 * A registry mirror with the tutorial's images, because `portolan deploy` stops if a pull fails. Each host serves the
 * same directory on its own loopback, so a capture of the LAN contains no pulls.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pollCommand } from '../support/poll-command.ts';
import { buildArchives, hostNamePort, importArguments } from './images.ts';
import { Machine, type MachineOptions, Switch } from './machine.ts';

const address = '127.0.0.1:5000';
/** How long the registry may take to start on a busy machine, in ms. */
const startMsMax = 60_000;

export class Mirror {
  readonly #directory: string;

  constructor(directory: string) {
    this.#directory = directory;
    mkdirSync(directory);
    const storage = { filesystem: { rootdirectory: join(directory, 'images') } };
    writeFileSync(
      join(directory, 'registry.yaml'),
      JSON.stringify({ version: '0.1', storage, http: { addr: address } }),
    );
  }

  /** Makes a machine pull from the mirror, and serve its host name to the web containers. */
  configure(options: MachineOptions): MachineOptions {
    // The servers outlive a restart of Docker, and /run is empty after a boot.
    const beforeDocker = `
      if mkdir /run/mirror 2>/dev/null; then
        hostname >/run/mirror/index.html
        busybox httpd -p ${hostNamePort} -h /run/mirror
        setsid docker-registry serve ${this.#directory}/registry.yaml >>../registry.log 2>&1 &
      fi`;
    const pullArgs = [`--registry-mirror=http://${address}`, `--insecure-registry=${address}`];
    return { ...options, beforeDocker, dockerdArgs: [...options.dockerdArgs, ...pullArgs] };
  }

  /** Pushes the images from a temporary machine on a LAN of its own, so that no host has them before its first pull. */
  async fill(busybox: string): Promise<void> {
    const lan = await Switch.create();
    const directory = join(this.#directory, 'publisher');
    const machine = new Machine(
      lan,
      this.configure({ name: 'publisher', address: '10.0.0.20', directory, dockerdArgs: [] }),
    );
    try {
      await machine.boot();
      await buildArchives(busybox, this.#directory);
      const ping = `curl -sSf --noproxy '*' http://${address}/v2/`;
      await pollCommand('the registry', () => machine.sh(ping).catch(() => false as const), startMsMax);
      for (const args of importArguments(busybox, this.#directory)) {
        const image = `${address}/library/${args.at(-1)}`;
        await machine.docker('import', ...args.slice(0, -1), image);
        await machine.docker('push', '--quiet', image);
      }
    } finally {
      await machine.cutPower();
      await lan.close();
    }
  }
}
