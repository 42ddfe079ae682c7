/** Keeps the network of the agent's address in the data directory, and reads the address of an earlier release. */
import type { Config } from '../../config/index.ts';
import type { HostNetwork, NetworkHistory } from '../../environment/index.ts';
import { replaySnapshot } from '../../gossip/index.ts';
import type { Clock, FileStore, Logger } from '../../interfaces/index.ts';
import { fieldsOf, ipFamily, splitServerAddress, StateFile } from '../../lib/index.ts';

export class StoredNetwork {
  readonly #files: FileStore | undefined;
  readonly #clock: Clock;
  readonly #file: StateFile<HostNetwork>;

  constructor({ files, clock, logger }: { files: FileStore | undefined; clock: Clock; logger: Logger }) {
    this.#files = files;
    this.#clock = clock;
    const consequence = 'the agent keeps the address that it last used in gossip';
    this.#file = new StateFile({ files, logger, path: 'network.json', decode, consequence });
  }

  async readHistory({ nodeName, join }: Pick<Config, 'nodeName' | 'join'>): Promise<NetworkHistory> {
    const { value: network } = await this.#file.read();
    // Gossip reports a snapshot that cannot be read.
    const snapshot = await this.#files?.read('serf/local.snapshot').catch(() => undefined);
    const { alive } = replaySnapshot(snapshot ?? '', { rejoinAfterLeave: true, clock: this.#clock });
    const earlierAgent = { address: splitServerAddress(alive.get(nodeName) ?? '')?.host };
    return {
      network,
      earlierAgent: snapshot === undefined ? undefined : earlierAgent,
      isAlone: join.start.length + join.retry.length === 0 && [...alive.keys()].every((name) => name === nodeName),
    };
  }

  /**
   * A failed write does not stop the agent. The data directory's monitor reports it.
   * @param previous the stored network. Its other interfaces stay known, because they may only be late at this start.
   */
  async write(network: HostNetwork, previous?: HostNetwork): Promise<void> {
    const known = previous?.name === network.name ? previous.otherInterfaces : [];
    const otherInterfaces = [...new Set([...known, ...network.otherInterfaces])];
    await this.#file.tryWrite(() => ({ ...network, otherInterfaces }));
  }
}

function decode(document: unknown): HostNetwork | undefined {
  const { name, address, prefixLength, hasDefaultRoute, otherInterfaces } = fieldsOf(document) ?? {};
  if (typeof name !== 'string' || typeof address !== 'string' || typeof prefixLength !== 'number') return undefined;
  const family = ipFamily(address);
  if (family === 0 || typeof hasDefaultRoute !== 'boolean' || !Array.isArray(otherInterfaces)) return undefined;
  return { name, family, address, prefixLength, hasDefaultRoute, otherInterfaces: otherInterfaces.map(String) };
}
