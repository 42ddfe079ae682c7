/** Finds the host's own resolvers, and leaves out those that would forward a query back to this agent. */
import { Resolver } from 'node:dns/promises';
import { isIP } from 'node:net';
import type { Random } from '../../interfaces/index.ts';

/** The second file lists the servers behind the stub of systemd-resolved. It is used if the first has no usable one. */
const resolverFiles = ['/etc/resolv.conf', '/run/systemd/resolve/resolv.conf'];
/** How long a probe may take to return to this agent, in ms. */
const probeTimeoutMs = 1000;

export interface HostResolversOptions {
  readonly readFile: (path: string) => Promise<string | undefined>;
  readonly random: Random;
}

export class HostResolvers {
  readonly #options: HostResolversOptions;
  /** Whether each pending probe has arrived at this agent, by the random label of its name. */
  readonly #probes = new Map<string, boolean>();
  /** The resolvers whose last probe returned to this agent. */
  #looping: readonly string[] = [];

  constructor(options: HostResolversOptions) {
    this.#options = options;
  }

  get looping(): readonly string[] {
    return this.#looping;
  }

  /**
   * Returns the resolvers to use, by the results of the last probes.
   * @param own the address of this agent's listener, which a host may list as its resolver.
   */
  async usable(own: string): Promise<readonly string[]> {
    const lists = (await this.#lists(own)).map((list) => list.filter((address) => !this.#looping.includes(address)));
    return lists.find((list) => list.length > 0) ?? [];
  }

  /** Asks each resolver for a random name, and records whether the query arrives at this agent. */
  async probe(own: string): Promise<void> {
    const addresses = [...new Set((await this.#lists(own)).flat())];
    const loops = await Promise.all(addresses.map((address) => this.#loops(address)));
    this.#looping = addresses.filter((_, at) => loops[at]);
  }

  /** Returns whether a query is one of the probes. Such a query must not be forwarded. */
  isProbe(packet: Buffer): boolean {
    if (this.#probes.size === 0) return false;
    // Resolvers may change the letter case of a name.
    const text = packet.toString('latin1').toLowerCase();
    const label = [...this.#probes.keys()].find((each) => text.includes(each));
    if (label !== undefined) this.#probes.set(label, true);
    return label !== undefined;
  }

  async #lists(own: string): Promise<readonly (readonly string[])[]> {
    const texts = await Promise.all(resolverFiles.map((path) => this.#options.readFile(path)));
    return texts.map((text = '') =>
      [...text.matchAll(/^[ \t]*nameserver[ \t]+([^\s#;]+)/gm)]
        .map(([, address = '']) => address)
        .filter((address) => isIP(address) !== 0 && ![own, '0.0.0.0', '::'].includes(address)),
    );
  }

  async #loops(address: string): Promise<boolean> {
    const label = Buffer.from(this.#options.random.bytes(12)).toString('hex');
    this.#probes.set(label, false);
    try {
      const resolver = new Resolver({ timeout: probeTimeoutMs, tries: 1 });
      resolver.setServers([address]);
      // The name has two labels, because resolvers do not forward single labels or the reserved top-level domains.
      await resolver.resolveTxt(`loop-probe.${label}.`);
    } catch {
      // The name does not exist. Only the arrival of the query matters.
    }
    const hasArrived = this.#probes.get(label) === true;
    this.#probes.delete(label);
    return hasArrived;
  }
}
