/**
 * Listens on UDP at all addresses of the host. A response must come from the address that was queried, or the client
 * drops it. For a wildcard socket the kernel picks the source address nearest to the client, and Node.js cannot
 * override that. Each address therefore gets its own socket, which the kernel prefers for incoming packets. The
 * wildcard socket receives the remaining queries, which are for new addresses and trigger a scan.
 */
import type { RemoteInfo } from 'node:dgram';
import { isIPv6 } from 'node:net';
import type { Clock, Logger, Timer } from '../../interfaces/index.ts';
import { askedLoopback, interfaceAddresses, isLinkLocal, isLoopback } from './host-addresses.ts';
import { type OnPacket, openUdpSocket, type UdpSocket } from './udp-socket.ts';

/** The scan interval in ms. Address changes are not signaled, and a scan takes 30 ms with a thousand addresses. */
const lookEveryMs = 60_000;
/**
 * A query to an address without a socket triggers a scan, except within this time (ms) after a scan that found nothing.
 * It is shorter than the retry timeout of clients.
 */
const restMs = 3_000;
/** The limit on per-address sockets, each of which takes a file descriptor. Load balancers can have thousands. */
const addressesMax = 512;
const tooMany = `the host has more than ${addressesMax} addresses; name those that clients ask in addresses.dns`;

export interface HostSocketsDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly onPacket: OnPacket;
}

/** The result of a scan of the host's addresses. */
interface Look {
  /** The addresses that got a socket in this scan. */
  readonly fresh: readonly string[];
  /** See {@link connectedLoopback}. */
  readonly asked: ReadonlyMap<number, string>;
}

/** @param host `0.0.0.0` or `::`. Rejects when the port is taken. */
export async function openHostSockets(
  host: string,
  port: number,
  dependencies: HostSocketsDependencies,
): Promise<UdpSocket> {
  // A shared socket could share the port with another process. An exclusive bind first checks that it is free.
  const alone = await openUdpSocket(host, port, { ...dependencies, shared: false });
  await alone.close();
  const forAll = new HostSockets(host, alone.port, dependencies);
  await forAll.open();
  return forAll;
}

class HostSockets implements UdpSocket {
  readonly port: number;
  readonly #host: string;
  readonly #dependencies: HostSocketsDependencies;
  readonly #byAddress = new Map<string, UdpSocket>();
  /** The addresses without a socket that have already been logged. */
  readonly #told = new Set<string>();
  #forAll: UdpSocket | null = null;
  #looking: Promise<Look> | null = null;
  #restUntilMs = -Infinity;
  #timer: Timer | null = null;
  #isOpen = true;

  constructor(host: string, port: number, dependencies: HostSocketsDependencies) {
    this.#host = host;
    this.port = port;
    this.#dependencies = dependencies;
  }

  async open(): Promise<void> {
    const { logger, onPacket } = this.#dependencies;
    this.#forAll = await openUdpSocket(this.#host, this.port, {
      shared: true,
      logger,
      onPacket: (packet, from) => onPacket(packet, from, this),
    });
    await this.#look();
    this.#lookLater();
  }

  #lookLater(): void {
    this.#timer = this.#dependencies.clock.after(lookEveryMs, () => {
      void this.#look().then(() => {
        if (this.#isOpen) this.#lookLater();
      });
    });
  }

  /** Sends the response to a query that arrived at the wildcard socket. */
  send(reply: Buffer, to: RemoteInfo): void {
    void this.#socketFor(to).then((socket) => socket?.send(reply, to));
  }

  async close(): Promise<void> {
    this.#isOpen = false;
    this.#timer?.cancel();
    await this.#looking;
    const sockets = [...this.#byAddress.values(), ...(this.#forAll === null ? [] : [this.#forAll])];
    this.#byAddress.clear();
    await Promise.all(sockets.map((socket) => socket.close()));
  }

  async #socketFor({ address, port }: RemoteInfo): Promise<UdpSocket | null> {
    if (isLinkLocal(address)) return this.#forAll;
    const { clock } = this.#dependencies;
    if (this.#looking === null && clock.monotonicMs() < this.#restUntilMs) return this.#forAll;
    const { fresh, asked } = await this.#look();
    if (fresh.length === 0) this.#restUntilMs = clock.monotonicMs() + restMs;
    // With several new addresses the queried one is unknown, so the client may have to retry.
    const at = (isLoopback(address) ? asked.get(port) : undefined) ?? (fresh.length === 1 ? fresh[0] : undefined);
    return (at === undefined ? undefined : this.#byAddress.get(at)) ?? this.#forAll;
  }

  /** Synchronizes the sockets with the host's addresses. Concurrent callers share one scan. */
  #look(): Promise<Look> {
    this.#looking ??= this.#adjust().then((look) => {
      this.#looking = null;
      return look;
    });
    return this.#looking;
  }

  /** Opens a socket for each new address and closes the sockets of removed addresses. Never rejects. */
  async #adjust(): Promise<Look> {
    const isV6 = isIPv6(this.#host);
    const onInterfaces = interfaceAddresses(isV6 ? 6 : 4);
    if (onInterfaces === null) return { fresh: [], asked: new Map() };
    const asked = isV6 ? new Map<number, string>() : await askedLoopback(this.port);
    for (const [address, socket] of this.#byAddress) {
      if (onInterfaces.has(address) || isLoopback(address)) continue;
      this.#byAddress.delete(address);
      void socket.close();
    }
    const wanted = new Set([...onInterfaces, ...asked.values()]);
    for (const address of this.#told) if (!wanted.has(address)) this.#told.delete(address);
    const missing = [...wanted].filter((address) => !this.#byAddress.has(address));
    const room = addressesMax - this.#byAddress.size;
    const problems = await Promise.all(
      missing.map(async (address, i) => (i < room ? await this.#openAt(address) : tooMany)),
    );
    this.#tell(missing, problems);
    return { fresh: missing.filter((address) => this.#byAddress.has(address)), asked };
  }

  /** @returns the error to report, or "" if there is none. */
  async #openAt(address: string): Promise<string> {
    const { logger, onPacket } = this.#dependencies;
    try {
      const socket = await openUdpSocket(address, this.port, { shared: true, logger, onPacket });
      if (this.#isOpen) this.#byAddress.set(address, socket);
      else await socket.close();
      return '';
    } catch (error) {
      const { code, message } = error as NodeJS.ErrnoException;
      // An IPv6 address is unusable during duplicate address detection, and any address may just have been removed.
      if (code === 'EADDRNOTAVAIL') return '';
      return code === 'EACCES' ? `${message}; keep CAP_NET_BIND_SERVICE while the agent runs` : message;
    }
  }

  /** Logs one warning for all addresses that have no socket and were not logged before. */
  #tell(addresses: readonly string[], problems: readonly string[]): void {
    const unknown = addresses.flatMap((address, i) =>
      problems[i] === '' || this.#told.has(address) ? [] : { address, error: problems[i] },
    );
    const [first] = unknown;
    if (first === undefined) return;
    for (const { address } of unknown) this.#told.add(address);
    this.#dependencies.logger.warn('Clients may see UDP answers come from another address than they asked', {
      ...first,
      addresses: unknown.length,
    });
  }
}
