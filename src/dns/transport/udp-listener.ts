/** Serves DNS over UDP. Each query gets at most one response, sent from the address that was queried. */
import type { RemoteInfo } from 'node:dgram';
import type { Clock, Logger, Metrics } from '../../interfaces/index.ts';
import { isUnspecified } from '../../lib/index.ts';
import type { Transport } from '../wire/truncate.ts';
import { openHostSockets } from './host-sockets.ts';
import { type OnPacket, openUdpSocket, type ReplySender } from './udp-socket.ts';

/** The limit on concurrent queries. Further queries are dropped and counted, and clients retry them. */
const queriesMax = 4096;

/** Returns the response to one packet, or null to send nothing. Never rejects. */
type Respond = (packet: Buffer, transport: Transport, client: string) => Promise<Buffer | null>;

/** A source of cached responses. */
interface CachedResponses {
  /** Returns the cached response to a packet, if there is one. */
  cached(packet: Buffer): Buffer | undefined;
  /** Records metrics for the cached responses that were sent in one tick. */
  countCached(replies: number, latencyMs: number): void;
}

export interface ListenerDependencies {
  readonly respond: Respond;
  readonly cache: () => CachedResponses;
  /**
   * If it is set, other clients get no response. It is called for each datagram, and for each TCP connection. A promise
   * delays the query, and must not reject.
   */
  readonly admits?: ((client: string, packet?: Buffer) => boolean | Promise<boolean>) | undefined;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: Metrics;
}

export interface Listener {
  readonly host: string;
  readonly port: number;
  close(): Promise<void>;
}

/** Rejects when the address cannot be bound. */
export async function listenUdp(host: string, port: number, dependencies: ListenerDependencies): Promise<Listener> {
  const { respond, cache, admits, clock, logger, metrics } = dependencies;
  let waiting = 0;
  /** The cached responses of this event loop tick. Sending them as a batch is cheaper. */
  let ready: { readonly reply: Buffer; readonly to: RemoteInfo; readonly via: ReplySender }[] = [];
  let readySinceMs = 0;
  const sendReady = (): void => {
    const sending = ready;
    ready = [];
    for (const { reply, to, via } of sending) via.send(reply, to);
    cache().countCached(sending.length, (clock.monotonicMs() - readySinceMs) / sending.length);
  };
  const serve: OnPacket = (packet, from, via) => {
    const reply = cache().cached(packet);
    if (reply !== undefined) {
      if (ready.push({ reply, to: from, via }) === 1) {
        readySinceMs = clock.monotonicMs();
        setImmediate(sendReady);
      }
      return;
    }
    if (waiting >= queriesMax) {
      metrics.count(['dns', 'udp_dropped']);
      return;
    }
    waiting++;
    void respond(packet, 'udp', `${from.address}:${from.port}`).then((reply) => {
      waiting--;
      if (reply !== null) via.send(reply, from);
    });
  };
  const onPacket: OnPacket = (packet, from, via) => {
    const admission = admits?.(from.address, packet) ?? true;
    if (admission === true) serve(packet, from, via);
    else if (admission !== false && waiting < queriesMax) {
      waiting++;
      void admission.then((isAdmitted) => {
        waiting--;
        if (isAdmitted) serve(packet, from, via);
      });
    }
  };
  const socket = isUnspecified(host)
    ? await openHostSockets(host, port, { clock, logger, onPacket })
    : await openUdpSocket(host, port, { shared: false, logger, onPacket });
  return { host, port: socket.port, close: () => socket.close() };
}
