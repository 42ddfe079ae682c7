/**
 * Connects the hosts of several test engines through a router in its own namespace, which has no route to anywhere else.
 * The router also serves as "another machine", and runs the network's DNS server.
 */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { basename } from 'node:path';
import { promisify } from 'node:util';
import type { TestEngine } from '../../helpers/engine/dockerd.ts';

const run = promisify(execFile);

/** The address that the network's DNS server returns for every name in example.org. */
export const exampleAddress = '192.0.2.1';

/** Runs dnsmasq in the foreground, without this machine's configuration and resolvers. */
export const dnsmasq = [
  'dnsmasq',
  '--keep-in-foreground',
  '--conf-file=/dev/null',
  '--no-resolv',
  '--no-hosts',
  '--pid-file=',
];

/** Runs a command in a network namespace and returns its trimmed output. */
export async function runIn(netns: string, ...command: readonly string[]): Promise<string> {
  return (await run('nsenter', [`--net=${netns}`, ...command], { maxBuffer: 64 << 20 })).stdout.trim();
}

const gatewayOf = ({ hostAddress }: TestEngine): string => hostAddress.replace(/\d+$/, '1');

export class Router {
  /** The address at which all hosts reach the router. */
  address = '';
  readonly #children: ChildProcess[] = [];
  #name = '';

  /** The router's network namespace file. */
  get netns(): string {
    return `/var/run/netns/${this.#name}`;
  }

  /** After this call, tests reach the hosts only with {@link runIn}. Call `close` even if it fails. */
  async connect(engines: readonly TestEngine[]): Promise<void> {
    this.address = gatewayOf(engines[0]!);
    this.#name = `${basename(engines[0]!.netns)}-router-${process.pid}`;
    await run('ip', ['netns', 'add', this.#name]);
    await runIn(this.netns, 'sh', '-ec', 'ip link set lo up; sysctl -qw net.ipv4.ip_forward=1');
    for (const engine of engines) {
      // This is the outer end of the host's veth pair. It loses its addresses when it moves.
      const link = engine.hostInterface.replace(/b$/, 'a');
      await run('ip', ['link', 'set', link, 'netns', this.#name]);
      await runIn(this.netns, 'ip', 'address', 'add', `${gatewayOf(engine)}/24`, 'dev', link);
      await runIn(this.netns, 'ip', 'link', 'set', link, 'up');
    }
    // Only a host record gives an AAAA query an empty response instead of NXDOMAIN, which fails the whole lookup in musl.
    const records = [`--address=/example.org/${exampleAddress}`, `--host-record=www.example.org,${exampleAddress}`];
    this.spawn(this.netns, ...dnsmasq, '--local=/#/', ...records);
  }

  /** Starts a program on the router or on a host. It runs until `close`. */
  spawn(netns: string, ...command: readonly string[]): ChildProcess {
    const child = spawn('nsenter', [`--net=${netns}`, ...command], { stdio: 'ignore' });
    this.#children.push(child);
    return child;
  }

  async close(): Promise<void> {
    for (const child of this.#children) child.kill('SIGKILL');
    if (this.#name !== '') await run('ip', ['netns', 'delete', this.#name]);
  }
}
