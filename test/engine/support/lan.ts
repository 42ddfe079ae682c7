/**
 * Simulates a second host on the LAN of a test engine's host. A veth pair normally connects the engine's host to the
 * test machine. This module moves the test machine's end to the second host, so agents and services on the two hosts
 * cannot reach any other network.
 */
import { execFile } from 'node:child_process';
import { basename } from 'node:path';
import { promisify } from 'node:util';
import type { TestEngine } from '../../helpers/engine/dockerd.ts';

const run = promisify(execFile);

export class Lan {
  /** Network namespace file of the other host. */
  readonly otherHost: string;
  readonly #name: string;
  readonly #host: string;
  /** The address of the other host, which is the gateway of the engine's host. */
  readonly #gateway: string;

  private constructor(engine: TestEngine) {
    this.#host = basename(engine.netns);
    this.#name = `${this.#host}-other`;
    this.#gateway = engine.hostAddress.replace(/\d+$/, '1');
    this.otherHost = `/var/run/netns/${this.#name}`;
  }

  /** After this call, tests can reach the engine's host only through a {@link NamespaceClient}. */
  static async connect(engine: TestEngine): Promise<Lan> {
    const lan = new Lan(engine);
    const ip = (...args: readonly string[]): Promise<unknown> => run('ip', args);
    // This is the outer end of the veth pair. It loses its addresses when it moves to the new namespace.
    const vethPeer = engine.hostInterface.replace(/b$/, 'a');
    await ip('netns', 'add', lan.#name);
    try {
      await ip('link', 'set', vethPeer, 'netns', lan.#name);
      const other = (...args: readonly string[]): Promise<unknown> => ip('-n', lan.#name, ...args);
      await other('link', 'set', 'lo', 'up');
      await other('address', 'add', `${lan.#gateway}/24`, 'dev', vethPeer);
      await other('address', 'add', `${engine.hostAddressV6.replace(/::.*$/, '::1')}/64`, 'dev', vethPeer, 'nodad');
      await other('link', 'set', vethPeer, 'up');
      // The default route is kept because agents detect their address from it. These two more specific routes cover all
      // addresses and make external connections fail immediately.
      for (const half of ['0.0.0.0/1', '128.0.0.0/1']) {
        await ip('-n', lan.#host, 'route', 'add', 'unreachable', half);
      }
    } catch (error) {
      await lan.close();
      throw error;
    }
    return lan;
  }

  /**
   * Adds a network interface to the container whose process is `pid`, as ECS does for an awsvpc task. The interface is
   * connected to the second host, and the engine does not know about it.
   */
  async attach(pid: string, address: string): Promise<void> {
    const gateway = address.replace(/\d+$/, '1');
    const inside = (...args: readonly string[]): Promise<unknown> =>
      run('nsenter', [`--net=/proc/${pid}/ns/net`, 'ip', ...args]);
    await run('ip', ['-n', this.#name, 'link', 'add', 'task', 'type', 'veth', 'peer', 'name', 'eth0', 'netns', pid]);
    await run('ip', ['-n', this.#name, 'address', 'add', `${gateway}/24`, 'dev', 'task']);
    await run('ip', ['-n', this.#name, 'link', 'set', 'task', 'up']);
    await inside('link', 'set', 'lo', 'up');
    await inside('address', 'add', `${address}/24`, 'dev', 'eth0');
    await inside('link', 'set', 'eth0', 'up');
    await inside('route', 'add', 'default', 'via', gateway);
    await run('nsenter', [`--net=${this.otherHost}`, 'sysctl', '-qw', 'net.ipv4.ip_forward=1']);
    await run('ip', ['-n', this.#host, 'route', 'add', gateway.replace(/1$/, '0/24'), 'via', this.#gateway]);
  }

  /** Gives the other host a route to a network behind the engine's host. */
  async addRoute(subnet: string, via: string): Promise<void> {
    await run('ip', ['-n', this.#name, 'route', 'add', subnet, 'via', via]);
  }

  /** Replaces the IPv4 address of the engine's host. The other host gets the first address of the same /24 network. */
  async renumber({ hostInterface }: TestEngine, address: string): Promise<void> {
    const gateway = address.replace(/\d+$/, '1');
    await run('ip', ['-n', this.#name, 'address', 'add', `${gateway}/24`, 'dev', hostInterface.replace(/b$/, 'a')]);
    await run('ip', ['-n', this.#host, '-4', 'address', 'flush', 'dev', hostInterface]);
    await run('ip', ['-n', this.#host, 'address', 'add', `${address}/24`, 'dev', hostInterface]);
    await run('ip', ['-n', this.#host, 'route', 'replace', 'default', 'via', gateway]);
  }

  async close(): Promise<void> {
    await run('ip', ['netns', 'delete', this.#name]).catch(() => undefined);
  }
}
