/**
 * UDP at all addresses of the host, with answers that come from the address that was asked: clients drop others. A
 * socket for all addresses leaves that choice to the kernel, which takes the one nearest to the client, and Node
 * cannot overrule it. So every address gets a socket of its own, which the kernel prefers when packets come in. The
 * socket for all stays beside them and gets the rest: questions to an address that is new, which make us look for it.
 */
import type { RemoteInfo } from 'node:dgram';
import { isIPv6 } from 'node:net';
import type { Clock, Logger, Timer } from '../../interfaces/index.ts';
import { askedLoopback, interfaceAddresses, isLinkLocal, isLoopback } from './host-addresses.ts';
import { type OnPacket, openUdpSocket, type UdpSocket } from './udp-socket.ts';

/** Addresses come and go without a word; a look takes 30 ms on a host with a thousand of them (ms). */
const lookEveryMs = 60_000;
/**
 * A question to an address without a socket makes us look at once, but not so soon after a look in vain (ms). Shorter
 * than clients wait before they ask again.
 */
const restMs = 3_000;
/** Addresses with a socket, thus a file descriptor, of their own. Hosts that balance load can have thousands. */
const addressesMax = 512;
const tooMany = `the host has more than ${addressesMax} addresses; name those that clients ask in addresses.dns`;

export interface HostSocketsDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly onPacket: OnPacket;
}

/** What a look at the host's addresses has found. */
interface Look {
  /** Addresses that have a socket since. */
  readonly fresh: readonly string[];
  /** See {@link askedLoopback}. */
  readonly asked: ReadonlyMap<number, string>;
}

/** @param host `0.0.0.0` or `::`. Rejects when the port is taken. */
export async function openHostSockets(
  host: string,
  port: number,
  dependencies: HostSocketsDependencies,
): Promise<UdpSocket> {
  // Sockets that share a port would share it with a stranger's too. One that does not share finds out.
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
  /** Addresses without a socket of which the log knows. */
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

  /** Answers what came in at the socket for all addresses. */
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
    // Which of several new addresses was asked remains unknown: the client asks again.
    const at = (isLoopback(address) ? asked.get(port) : undefined) ?? (fresh.length === 1 ? fresh[0] : undefined);
    return (at === undefined ? undefined : this.#byAddress.get(at)) ?? this.#forAll;
  }

  /** Brings the sockets in line with the host's addresses. Who comes while that is under way waits for the same. */
  #look(): Promise<Look> {
    this.#looking ??= this.#adjust().then((look) => {
      this.#looking = null;
      return look;
    });
    return this.#looking;
  }

  /** Opens a socket for each new address, and closes those of addresses that have gone. Never rejects. */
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

  /** @returns why the address has no socket now; "" when it has. */
  async #openAt(address: string): Promise<string> {
    const { logger, onPacket } = this.#dependencies;
    try {
      const socket = await openUdpSocket(address, this.port, { shared: true, logger, onPacket });
      if (this.#isOpen) this.#byAddress.set(address, socket);
      else await socket.close();
      return '';
    } catch (error) {
      const { code, message } = error as NodeJS.ErrnoException;
      // IPv6 addresses are tried out by the kernel before they can be used; others may have gone just now.
      if (code === 'EADDRNOTAVAIL') return '';
      return code === 'EACCES' ? `${message}; keep CAP_NET_BIND_SERVICE while the agent runs` : message;
    }
  }

  /** One line for all addresses that newly have no socket. */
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
