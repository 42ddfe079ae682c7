/**
 * A host with the built agent and two network namespaces that stand in for its containers, and a second host with many
 * addresses for instances. The instances are registered through the catalog API, so that no check removes a failed one.
 */
import { type ChildProcess, execFile } from 'node:child_process';
import { resolve } from 'node:path';
import { promisify } from 'node:util';
import type { AgentProblem, VirtualAddress } from '../../../src/base/model/index.ts';
import { AgentLauncher } from '../../helpers/agents/agent-launcher.ts';
import { bundle } from '../../helpers/agents/bundle.ts';
import { type Host, Network } from '../../helpers/agents/namespaces.ts';
import { waitUntil } from '../../helpers/wait.ts';
import type { commands } from './endpoints.ts';

/** The directories of the other versions of nft, which install.sh unpacks. */
export const nftDirectories = {
  'Debian 11': resolve(import.meta.dirname, '../../../.cache/nftables/bullseye'),
  'Debian 12': '/usr/sbin',
  'Debian 13': resolve(import.meta.dirname, '../../../.cache/nftables/trixie'),
};
/** The test networks use the first half of the default range. */
export const range = '198.19.0.0/16';

type Commands = typeof commands;

/** Runs endpoints.ts on a host. */
class Endpoints {
  readonly #child: ChildProcess;
  readonly #waiting: ((result: never) => void)[] = [];

  constructor(host: Host) {
    const command = [process.execPath, resolve(import.meta.dirname, 'endpoints.ts')];
    this.#child = host.spawn(command, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] });
    this.#child.on('message', ({ id, result }: { id: number; result: never }) => this.#waiting[id]!(result));
  }

  run<N extends keyof Commands>(
    name: N,
    argument?: Parameters<Commands[N]>[0],
  ): Promise<Awaited<ReturnType<Commands[N]>>> {
    return new Promise((done) => this.#child.send({ id: this.#waiting.push(done) - 1, name, argument }));
  }
}

class Agent extends AgentLauncher {
  /** Starts a development agent, which has an empty catalog and inherits the kernel's table. */
  async start(
    host: Host,
    nftDirectory: string,
    flags: readonly string[],
    isReady: () => Promise<boolean>,
  ): Promise<void> {
    const settings = `virtual_addresses { enabled = true range = "${range}" } registrator { enabled = false }`;
    const command = [process.execPath, bundle, 'agent', '-dev', '-node=agent', '-client=0.0.0.0', `-hcl=${settings}`];
    this.spawn([...command, ...flags], {
      netns: host.netnsPath,
      env: { PATH: `${nftDirectory}:${process.env['PATH']}` },
    });
    await this.waitUntilReady('the agent', isReady);
  }

  /** Starts a client agent, and returns at once. */
  join(host: Host, server: Host, flags: readonly string[]): void {
    const own = [`-node=${host.name}`, `-bind=${host.address}`, `-data-dir=${host.directory}/data`, ...flags];
    this.spawn([process.execPath, bundle, 'agent', `-retry-join=${server.address}`, ...own], { netns: host.netnsPath });
  }
}

export class TableLab {
  readonly network = new Network();
  readonly host = this.network.addHost('agent');
  readonly remote = this.network.addHost('remote');
  readonly containers = [this.network.addHost('first'), this.network.addHost('second')] as const;
  readonly agent = new Agent();
  readonly remoteAgent = new Agent();
  readonly servers = new Endpoints(this.remote);
  readonly callers = {
    container: new Endpoints(this.containers[0]),
    second: new Endpoints(this.containers[1]),
    host: new Endpoints(this.host),
  };
  #lastAddress = 9;
  #lastChain = 0;

  constructor() {
    const shell = (host: Host, script: string): string => host.run('sh', '-ec', script);
    shell(
      this.host,
      `ip link add docker0 type bridge; ip address add 172.17.0.1/24 dev docker0; ip link set docker0 up
      ip route add default via ${this.remote.address}; sysctl -qw net.ipv4.ip_forward=1`,
    );
    shell(this.remote, 'sysctl -qw net.ipv4.ip_forward=0 net.ipv4.icmp_ratelimit=0 net.ipv4.tcp_fastopen=0x403');
    for (const [at, container] of this.containers.entries()) {
      shell(container, 'ip link delete eth0');
      shell(this.host, `ip link add veth${at} master docker0 up type veth peer name eth0 netns ${container.netns}`);
      shell(
        container,
        `ip address add 172.17.0.${at + 2}/24 dev eth0; ip link set eth0 up; ip route add default via 172.17.0.1`,
      );
    }
  }

  startAgent(nftDirectory = nftDirectories['Debian 12'], flags: readonly string[] = []): Promise<void> {
    return this.agent.start(this.host, nftDirectory, flags, () => this.api('catalog/nodes').then(Boolean, () => false));
  }

  /** Makes the second host a member. The first agent must be bound to its host's address. */
  startRemoteAgent(flags: readonly string[]): void {
    this.remoteAgent.join(this.remote, this.host, flags);
  }

  async api<T>(path: string, body?: unknown): Promise<T> {
    const request = body === undefined ? {} : { method: 'PUT', body: JSON.stringify(body) };
    const response = await fetch(`http://${this.host.address}:8500/v1/${path}`, request);
    if (!response.ok) throw new Error(await response.text());
    return (await response.json()) as T;
  }

  async problems(): Promise<readonly AgentProblem[]> {
    return (await this.api<{ problems: AgentProblem[] }>('agent/problems')).problems;
  }

  /** Gives the second host more addresses. Each stands in for a host of its own. */
  async newAddresses(count: number): Promise<string[]> {
    const addresses = Array.from({ length: count }, () =>
      this.remote.address.replace(/\d+$/, String(++this.#lastAddress)),
    );
    await this.sh(this.remote, addresses.map((address) => `ip address add ${address}/24 dev eth0`).join('\n'));
    return addresses;
  }

  async register(name: string, target: string, more: Record<string, unknown> = {}): Promise<void> {
    const [Address, port] = target.split(':');
    const { Checks, ...fields } = more;
    const Service = { ID: `${name}-${port}`, Service: name, Port: Number(port), ...fields };
    await this.api('catalog/register', { Node: `node-${Address}`, Address, Service, Checks });
  }

  /** Returns the virtual address. The kernel translates it from then on. */
  async resolve(name: string): Promise<string> {
    const dig = `dig +short +tries=3 +time=10 -p 8600 @127.0.0.1 ${name}.virtual.consul`;
    return await waitUntil(name, async () => (await this.sh(this.host, dig)) || false);
  }

  async status(name: string): Promise<VirtualAddress | undefined> {
    return (await this.api<{ addresses: VirtualAddress[] }>(`agent/virtual-addresses?service=${name}`)).addresses[0];
  }

  /** Starts replicas on addresses of their own, and returns the name's address and the replicas' targets. */
  async service(name: string, replicas: number): Promise<{ address: string; targets: string[] }> {
    const targets = (await this.newAddresses(replicas)).map((address) => `${address}:80`);
    await this.servers.run('listen', targets);
    for (const target of targets) await this.register(name, target);
    return { address: await this.resolve(name), targets };
  }

  /** Adds a chain of another program, and returns the name of its table. */
  async addRules(host: Host, hook: string, ...rules: readonly string[]): Promise<string> {
    const chain = `other${++this.#lastChain}`;
    await this.nft(host, `table ip ${chain} { chain ${chain} { type ${hook};\n${rules.join('\n')}\n}\n}`);
    return chain;
  }

  /** Applies a rule such as `drop` to the packets that arrive for the targets. */
  async fail(targets: readonly string[], action: string): Promise<void> {
    const addresses = targets.map((target) => target.split(':')[0]).join(', ');
    await this.addRules(this.remote, 'filter hook prerouting priority -400', `ip daddr { ${addresses} } ${action}`);
  }

  /** Removes the host's address and adds it again, as a VPN's restart does. The kernel forgets the masqueraded connections. */
  async recreateAddress(): Promise<void> {
    const address = `${this.host.address}/24 dev eth0`;
    await this.sh(
      this.host,
      `ip address delete ${address}; ip address add ${address}; ip route replace default via ${this.remote.address}`,
    );
  }

  nft(host: Host, commands: string, directory = '/usr/sbin'): Promise<string> {
    return this.sh(host, `printf '%s\\n' "$1" | ${directory}/nft -f -`, commands);
  }

  async sh(host: Host, script: string, ...args: readonly string[]): Promise<string> {
    const command = [`--net=${host.netnsPath}`, 'sh', '-ec', script, '-', ...args];
    return (await promisify(execFile)('nsenter', command, { maxBuffer: 64 << 20 })).stdout.trim();
  }

  async close(): Promise<void> {
    await Promise.all([this.agent.kill(), this.remoteAgent.kill()]);
    this.network.close();
  }
}
