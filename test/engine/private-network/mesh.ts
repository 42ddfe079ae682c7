/** Three hosts whose only interface is public, connected by WireGuard. The switch is a fourth machine on the public side. */
import { execFileSync } from 'node:child_process';
import { chmodSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { repository } from '../../helpers/engine/images/base-images.ts';
import type { Machine, Switch } from '../production/machine.ts';
import { SshMachine, Workstation } from '../production/workstation.ts';

export const publicGateway = '203.0.113.1';
export const tunnelAddressOf = ({ address }: Pick<Machine, 'address'>): string => `10.8.0.${address.split('.')[3]}`;

export class Mesh {
  readonly workstation: Workstation;
  readonly hosts: readonly [Machine, Machine, Machine];
  readonly #lan: Switch;
  readonly #directory = mkdtempSync(join(tmpdir(), 'portolan-mesh-'));

  /** @param dockerHost the workstation's engine. */
  constructor(lan: Switch, dockerHost: string) {
    this.#lan = lan;
    chmodSync(this.#directory, 0o755);
    const peers = ['host-a', 'host-b', 'host-c'].map((name, index) => {
      const privateKey = execFileSync('wg', ['genkey'], { encoding: 'utf8' });
      const publicKey = execFileSync('wg', ['pubkey'], { encoding: 'utf8', input: privateKey });
      return { name, address: `203.0.113.${11 + index}`, privateKey, publicKey };
    });
    const hostNames = Object.fromEntries(peers.map((peer) => [tunnelAddressOf(peer), peer.address]));
    const directory = join(this.#directory, 'workstation');
    this.workstation = new Workstation({ directory, lan, dockerHost, repository, hostNames });
    const [a, b, c] = peers.map(({ name, address, privateKey }) => {
      const options = { name, address, directory: join(this.#directory, name), dockerdArgs: [] };
      const machine = new SshMachine(lan, options, this.workstation);
      const sections = peers
        .filter((peer) => peer.name !== name)
        .map(
          (peer) =>
            `[Peer]\nPublicKey = ${peer.publicKey}Endpoint = ${peer.address}:51820\nAllowedIPs = ${tunnelAddressOf(peer)}/32\n`,
        );
      const own = `[Interface]\nListenPort = 51820\nPrivateKey = ${privateKey}`;
      writeFileSync(join(options.directory, 'wg0.conf'), [own, ...sections].join('\n'));
      return machine;
    });
    this.hosts = [a!, b!, c!];
  }

  /** Takes the steps of `wg-quick up`, but always with wireguard-go, because the kernel may lack the module. */
  async startTunnel(host: Machine): Promise<void> {
    await host.sh(`
      WG_I_PREFER_BUGGY_USERSPACE_TO_POLISHED_KMOD=1 wireguard-go wg0 >>../wireguard.log 2>&1
      wg setconf wg0 ../wg0.conf
      ip address add ${tunnelAddressOf(host)}/24 dev wg0
      ip link set wg0 mtu 1420 up`);
  }

  async stopTunnel(host: Machine): Promise<void> {
    await host.sh('ip link delete wg0');
  }

  /** Records all packets on the public side, except those of SSH. Like the internet, it drops private destinations. */
  async startCapture(): Promise<void> {
    await this.#lan.sh(`
      cd ${this.#directory}
      echo 0 >/proc/sys/net/ipv4/ip_forward
      : >tcpdump.log
      tcpdump -i lan -U --immediate-mode -Z root -w - 'not tcp port 22' >capture 2>tcpdump.log &
      timeout 30 sh -c 'until grep -q listening tcpdump.log; do sleep 0.1; done'`);
  }

  /** Returns how often a text occurs in the capture. */
  countCaptured(text: string): number {
    return readFileSync(join(this.#directory, 'capture'), 'latin1').split(text).length - 1;
  }

  async close(): Promise<void> {
    // The containers' cgroups are outside of the machines' namespaces.
    await Promise.allSettled(this.hosts.map((host) => host.sh('docker ps -aq | xargs -r docker rm -f')));
    await Promise.all(this.hosts.map((host) => host.cutPower()));
    await this.#lan.close();
    await rm(this.#directory, { recursive: true, force: true });
  }
}
