/** Finds out whether a machine is running at an address. */
import type { SocketAddress, StreamNetwork } from '../../interfaces/index.ts';

/** The duration of a round of probes, in ms. The kernel sends each SYN up to three times meanwhile. */
export const probeTimeoutMs = 2500;
/** The number of rounds without a reply after which a host is dead. One is too few on a link that loses packets. */
export const silentRoundsMin = 2;

export type ProbeNetwork = Pick<StreamNetwork, 'connect'>;

/** Returns whether the host accepts or refuses a connection to one of the ports. */
export function probe(
  streams: ProbeNetwork,
  address: string,
  ports: readonly number[],
  signal: AbortSignal,
): Promise<boolean> {
  const connect = async (to: SocketAddress): Promise<void> => {
    try {
      (await streams.connect(to, { timeoutMs: probeTimeoutMs, signal })).destroy();
    } catch (error) {
      if (((error as Error).cause as NodeJS.ErrnoException | undefined)?.code !== 'ECONNREFUSED') throw error;
    }
  };
  return Promise.any(ports.map((port) => connect({ address, port }))).then(
    () => true,
    () => false,
  );
}
