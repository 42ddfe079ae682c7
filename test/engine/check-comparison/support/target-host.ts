/**
 * The host on which both agents and their targets run. It has its own network namespace, resolver, hosts file and CA
 * store. The targets' sockets belong to that namespace, but the test process serves them, so a target needs no process.
 */
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import type { AddressInfo, Server, Socket } from 'node:net';
import { join } from 'node:path';
import { Network } from '../../../helpers/agents/namespaces.ts';
import { Program } from '../../../helpers/programs/program.ts';
import { waitUntil } from '../../../helpers/wait.ts';

/** The targets' ports are above those of the agents, and below those that the kernel assigns to clients. */
const firstTargetPort = 20_000;
/** Nothing listens at this address. */
export const closedAddress = '127.0.0.1:9';
/** The host's files are in memory, so that a busy disk cannot delay the agents. This is their maximum size. */
const diskMegabytes = 256;

const etcFiles = {
  hosts: '127.0.0.1 localhost in-hosts-file\n::1 localhost\n',
  'resolv.conf': 'nameserver 127.0.0.1\nsearch search.test\n',
  'nsswitch.conf': 'hosts: files dns\n',
};

const dnsRecords = [
  // This also covers all names below the domain.
  '--address=/app.test/127.0.0.1',
  '--host-record=short.search.test,127.0.0.1',
  '--host-record=dual-stack.test,127.0.0.1,::1',
  '--host-record=ipv6-only.test,::1',
  '--host-record=two-addresses.test,127.0.0.1',
  '--host-record=two-addresses.test,127.0.0.2',
  '--cname=cname.test,short.search.test',
];

export class TargetHost {
  readonly #network = new Network();
  readonly #host = this.#network.addHost('host');
  readonly address = this.#host.address;
  readonly directory = this.#host.directory;
  /** The agents see this directory as `/etc/ssl/certs`. */
  readonly caDirectory = join(this.directory, 'ssl/certs');
  readonly resolver: Program;
  readonly #listenerProcess: ChildProcess;
  readonly #servers: Server[] = [];

  constructor() {
    this.#network.mountDisk(this.directory, diskMegabytes);
    mkdirSync(this.caDirectory, { recursive: true });
    for (const [name, text] of Object.entries(etcFiles)) this.writeFile(name, text);
    const options = ['--no-daemon', '--conf-file=/dev/null', '--no-resolv', '--no-hosts', '--local=/#/'];
    this.resolver = this.startProgram('/usr/sbin/dnsmasq', ...options, ...dnsRecords);
    this.#listenerProcess = this.#host.spawn([process.execPath, join(import.meta.dirname, 'listener-process.mjs')], {
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
    });
  }

  async waitForResolver(): Promise<void> {
    await waitUntil(
      () => `dnsmasq to start\n${this.resolver.log}`,
      () => this.resolver.log.includes('started'),
    );
  }

  /** Returns a command that runs `command` on this host, without an additional process. */
  commandFor(command: readonly string[]): string[] {
    const mounts = [...Object.keys(etcFiles), 'ssl/certs'].map((name) => `mount --bind "$0/${name}" /etc/${name}`);
    const namespaces = ['nsenter', `--net=${this.#host.netnsPath}`, 'unshare', '--mount'];
    return [...namespaces, 'sh', '-ec', [...mounts, 'exec "$@"'].join('\n'), this.directory, ...command];
  }

  /** Starts a program that runs until {@link close}. */
  startProgram(...command: readonly string[]): Program {
    const [path, ...args] = this.commandFor(command);
    return new Program({ path: path!, env: { ...process.env, LC_ALL: 'C' } }, args, this.directory);
  }

  /** Returns the path of the file. */
  writeFile(name: string, text: string, mode = 0o644): string {
    const path = join(this.directory, name);
    writeFileSync(path, text, { mode });
    return path;
  }

  /**
   * Lets a server listen on this host, and returns its port. Calls must not overlap.
   * Ports are never shared between addresses, so that a check cannot reach the server of another target.
   */
  async listen(server: Server, address = '127.0.0.1'): Promise<number> {
    this.#listenerProcess.send({ host: address, port: firstTargetPort + this.#servers.length });
    this.#servers.push(server);
    const [, listener] = await once(this.#listenerProcess, 'message');
    // An agent may reset its connection as soon as it has a result.
    server.on('connection', (socket: Socket) => socket.on('error', () => undefined));
    await once(server.listen(listener), 'listening');
    return (server.address() as AddressInfo).port;
  }

  /** Discards the packets to a port without a response, as a firewall does. */
  dropPackets(family: 'ip' | 'ip6', port: number): void {
    const chain = `chain input { type filter hook input priority 0; tcp dport ${port} drop; }`;
    this.#host.run('nft', `table ${family} firewall { ${chain}; }`);
  }

  /** Kills all processes of the host. */
  close(): void {
    for (const server of this.#servers) server.close();
    this.#network.close();
  }
}
