/**
 * Implements SWIM failure detection. In each interval one member is pinged directly, then indirectly through other
 * members and over TCP. Members are probed in shuffled rounds, so each one is probed within a bounded time and
 * different nodes do not probe in the same order.
 */
import type { Clock, SocketAddress, Logger, Metrics, Random, Timer } from '../../../base/interfaces/index.ts';
import { formatIpBytes } from '../../../base/lib/index.ts';
import type { AckTable } from './ack-table.ts';
import { type LocalHealthScore, failedProbeDelta } from './local-health-score.ts';
import type { MemberRecord, MemberTable } from './member-table.ts';
import { afterWithStallGrace, Ticker } from './stall-tolerant-timers.ts';
import type { MemberlistProfile } from './timing-profiles.ts';
import type { MemberlistDelegate } from './types.ts';
import { isAddress } from './wire/address.ts';
import {
  ack,
  encodeMessage,
  indirectPing,
  type IndirectPing,
  messageType,
  nack,
  type Ping,
  ping,
  suspect,
} from './wire/messages.ts';
import { featureVersion } from './wire/versions.ts';

/**
 * The maximum number of concurrent indirect probes for other members. Further requests get neither an ack nor a nack.
 */
const relaysMax = 1_024;
/** The time between two warnings about one member, in ms. A blocked UDP port would otherwise cause one for each probe. */
const udpWarningIntervalMs = 300_000;

export interface ProberDeps {
  readonly profile: MemberlistProfile;
  readonly table: MemberTable;
  readonly self: () => MemberRecord;
  readonly acks: AckTable;
  readonly awareness: LocalHealthScore;
  readonly delegate: Partial<MemberlistDelegate>;
  /** Sends a message and fills the rest of the packet with queued gossip. */
  readonly sendDirect: (to: SocketAddress, message: Uint8Array) => void;
  /** Sends only these messages, without adding queued gossip to the packet. */
  readonly sendWithoutGossip: (
    to: SocketAddress,
    messages: readonly Uint8Array[],
    options: { readonly crc: boolean },
  ) => void;
  /** Pings over TCP and resolves to whether the ack arrived in time. */
  readonly streamPing: (to: SocketAddress, request: Ping, timeoutMs: number) => Promise<boolean>;
  /** Called when the direct, indirect and TCP pings have all failed. */
  readonly onFailed: (record: MemberRecord) => void;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly metrics: Metrics;
}

export class Prober {
  readonly #deps: ProberDeps;
  readonly #ticker: Ticker;
  readonly #udpWarningTimesMs = new WeakMap<MemberRecord, number>();
  #timers: Timer[] = [];
  #sequence: number | undefined;
  /** Whether a tick was skipped because a slow probe was still running. */
  #missedTick = false;
  #relays = 0;
  #stopped = false;

  constructor(deps: ProberDeps) {
    this.#deps = deps;
    const { clock, random, profile, table } = deps;
    this.#ticker = new Ticker(clock, random, {
      intervalMs: () => profile.probeIntervalMs,
      isNeeded: () => !table.isAlone,
      tick: () => this.#tick(),
    });
  }

  /** Starts probing, or resumes it after a period without other members. */
  wake(): void {
    this.#ticker.wake();
  }

  stop(): void {
    this.#stopped = true;
    this.#ticker.stop();
    for (const timer of this.#timers) timer.cancel();
  }

  #tick(): void {
    if (this.#sequence !== undefined) {
      this.#missedTick = true;
      return;
    }
    const { clock, profile, table, self } = this.#deps;
    const nowMs = clock.monotonicMs();
    const record = table.nextToProbe(
      (record) => record.isPresent && record !== self(),
      (record) => !record.isPresent && record !== self() && nowMs - record.stateChangedMs > profile.gossipToTheDeadMs,
    );
    if (record !== undefined) this.#probe(record);
  }

  #probe(record: MemberRecord): void {
    const { acks, awareness, clock, delegate, logger, metrics, profile } = this.#deps;
    const target = record.member;
    const endpoint: SocketAddress = { address: target.address, port: target.port };
    const sequence = acks.nextSequence();
    this.#sequence = sequence;
    const sentMs = clock.monotonicMs();
    const deadlineMs = awareness.scale(profile.probeIntervalMs);
    if (awareness.score > 0) metrics.count(['memberlist', 'degraded', 'probe']);
    let isDirect = true;
    let nacksExpected = 0;
    let nacksReceived = 0;
    let streamAcked = false;

    acks.expect(
      sequence,
      // The pending ack needs no expiry time, because `#finish` removes it.
      undefined,
      (payload) => {
        if (isDirect) delegate.notifyPingComplete?.(record.member, clock.monotonicMs() - sentMs, payload);
        metrics.sample(['memberlist', 'probeNode'], clock.monotonicMs() - sentMs);
        this.#finish(-1);
      },
      () => nacksReceived++,
    );
    this.#timers = [
      afterWithStallGrace(clock, Math.min(profile.probeTimeoutMs, deadlineMs), () => {
        isDirect = false;
        nacksExpected = this.#probeIndirectly(record, sequence);
        if (!profile.streamPings || target.protocol.max < featureVersion.streamPing) return;
        const request = this.pingOf(sequence, target.name);
        const remainingMs = Math.max(1, sentMs + deadlineMs - clock.monotonicMs());
        void this.#deps.streamPing(endpoint, request, remainingMs).then((acked) => {
          streamAcked = acked;
        });
      }),
      afterWithStallGrace(clock, deadlineMs, () => {
        if (streamAcked) {
          this.#warnOfLostUdp(record);
          this.#finish(-1);
          return;
        }
        this.#finish(failedProbeDelta(nacksExpected, nacksReceived));
        logger.info('marking a member as suspect, no ack received', { node: target.name });
        this.#deps.onFailed(record);
      }),
    ];

    const message = encodeMessage(messageType.ping, ping, this.pingOf(sequence, target.name));
    if (target.state === 'alive') {
      this.#deps.sendDirect(endpoint, message);
      return;
    }
    // The target is already suspected of having failed, so the suspect message is sent with the ping. The target can
    // then refute the suspicion together with its ack. The Lifeguard paper calls this the buddy system.
    const accusation = encodeMessage(messageType.suspect, suspect, {
      Incarnation: target.incarnation,
      Node: target.name,
      From: this.#deps.self().name,
    });
    const crc = target.protocol.max >= featureVersion.crc;
    this.#deps.sendWithoutGossip(endpoint, [message, accusation], { crc });
  }

  #warnOfLostUdp(record: MemberRecord): void {
    const { clock, logger } = this.#deps;
    const nowMs = clock.monotonicMs();
    if (nowMs - (this.#udpWarningTimesMs.get(record) ?? -Infinity) < udpWarningIntervalMs) return;
    this.#udpWarningTimesMs.set(record, nowMs);
    logger.warn('connected over TCP, but UDP probes failed: the network may be dropping UDP packets', {
      node: record.member.name,
    });
  }

  /**
   * Asks other members (intermediaries) to ping the target.
   * @returns The number of intermediaries that will send a nack if their ping fails.
   */
  #probeIndirectly(record: MemberRecord, sequence: number): number {
    const { profile, table, self, sendDirect } = this.#deps;
    const target = record.member;
    const intermediaries = table.choose(
      profile.indirectChecks,
      (other) => other.member.state === 'alive' && other !== record && other !== self(),
    );
    let nacks = 0;
    for (const { member: intermediary } of intermediaries) {
      const wantsNack = intermediary.protocol.max >= featureVersion.nack;
      if (wantsNack) nacks++;
      const message = encodeMessage(messageType.indirectPing, indirectPing, {
        ...this.pingOf(sequence, target.name),
        Target: target.addressBytes,
        Port: target.port,
        Nack: wantsNack,
      });
      sendDirect({ address: intermediary.address, port: intermediary.port }, message);
    }
    return nacks;
  }

  #finish(awarenessDelta: number): void {
    const { acks, awareness, metrics, clock } = this.#deps;
    for (const timer of this.#timers) timer.cancel();
    acks.forget(this.#sequence!);
    this.#sequence = undefined;
    const before = awareness.score;
    awareness.apply(awarenessDelta);
    if (awareness.score !== before) metrics.gauge(['memberlist', 'health', 'score'], awareness.score);
    if (!this.#missedTick) return;
    this.#missedTick = false;
    this.#timers = [clock.after(0, () => this.#tick())];
  }

  /** Responds to a ping. @param from The source address of the packet. */
  servePing(request: Ping, from: SocketAddress): void {
    const { logger, self, delegate, sendDirect } = this.#deps;
    if (request.Node !== '' && request.Node !== self().name) {
      logger.warn('got a ping for another node', { node: request.Node, from: from.address });
      return;
    }
    delegate.notifyPinged?.(request.SourceNode);
    const payload = delegate.ackPayload?.();
    const message = encodeMessage(messageType.ack, ack, {
      SeqNo: request.SeqNo,
      Payload: payload === undefined || payload.length === 0 ? null : payload,
    });
    sendDirect(replyTo(request, from), message);
  }

  /** Pings a target on behalf of another member and relays the result. */
  serveIndirectPing(request: IndirectPing, from: SocketAddress, target: SocketAddress): void {
    const { acks, clock, profile, sendDirect } = this.#deps;
    if (this.#relays >= relaysMax) return;
    this.#relays++;
    const requester = replyTo(request, from);
    const sequence = acks.nextSequence();
    let acked = false;
    acks.expect(
      sequence,
      profile.probeTimeoutMs,
      () => {
        acked = true;
        sendDirect(requester, encodeMessage(messageType.ack, ack, { SeqNo: request.SeqNo, Payload: null }));
      },
      () => {},
    );
    clock.after(profile.probeTimeoutMs, () => {
      this.#relays--;
      if (acked || !request.Nack || this.#stopped) return;
      sendDirect(requester, encodeMessage(messageType.nack, nack, { SeqNo: request.SeqNo }));
    });
    sendDirect(target, encodeMessage(messageType.ping, ping, this.pingOf(sequence, request.Node)));
  }

  pingOf(sequence: number, node: string): Ping {
    const { member } = this.#deps.self();
    return {
      SeqNo: sequence,
      Node: node,
      SourceAddr: member.addressBytes,
      SourcePort: member.port,
      SourceNode: member.name,
    };
  }
}

/** Returns the reply address given in the request, or the packet's source address if there is none. */
function replyTo(
  request: { readonly SourceAddr: Uint8Array | null; readonly SourcePort: number },
  from: SocketAddress,
): SocketAddress {
  const { SourceAddr, SourcePort } = request;
  if (SourceAddr === null || !isAddress(SourceAddr) || SourcePort === 0) return from;
  return { address: formatIpBytes(SourceAddr), port: SourcePort };
}
