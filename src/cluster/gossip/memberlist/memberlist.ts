/**
 * Assembles a memberlist node from its components. It decodes incoming packets and streams and dispatches them. Tickers
 * drive probing, gossip and push/pull.
 */
import type { DatagramSocket, SocketAddress, Stream, StreamListener } from '../../../base/interfaces/index.ts';
import { formatIpBytes, messageOf, parseIpBytesAsWritten } from '../../../base/lib/index.ts';
import { AckTable } from './ack-table.ts';
import { LocalHealthScore } from './local-health-score.ts';
import { IncomingMessageQueue } from './incoming-message-queue.ts';
import { inJoinOrder } from './join-order.ts';
import type { Keyring } from './keyring.ts';
import type { MemberRecord } from './member-table.ts';
import { Prober } from './probe.ts';
import { PushPull } from './push-pull.ts';
import { pushPullScaledMs } from './scaling-formulas.ts';
import { StateTransitions } from './state-transitions.ts';
import { StreamService } from './stream-service.ts';
import { Ticker } from './stall-tolerant-timers.ts';
import {
  type JoinResult,
  type Memberlist,
  type MemberlistDelegate,
  type MemberlistMember,
  type MemberlistOptions,
  metaBytesMax,
} from './types.ts';
import { isAddress, networkFilter, parseJoinAddress } from './wire/address.ts';
import { compoundPartBytes, crcHeaderBytes, labelBytesMax } from './wire/framing.ts';
import {
  ack,
  alive,
  dead,
  decodeBody,
  encodeMessage,
  indirectPing,
  messageType,
  nack,
  type Ping,
  ping,
  suspect,
  userMessage,
} from './wire/messages.ts';
import { openPacket, packetBudget, sealPackets, type Security } from './wire/packet.ts';
import { encodeStreamUser, type StreamMessage } from './wire/stream-message.ts';
import { localProtocol, featureVersion } from './wire/versions.ts';

/** The number of attempts to find a port that is free for both UDP and TCP when the configured port is 0. */
const bindAttemptsMax = 10;
/** The size of a user message's type byte. */
const userOverhead = 1;

/** Creates a node, which is inactive until `start`. @throws Error if the options are invalid. */
export function createMemberlist(options: MemberlistOptions): Memberlist {
  return new MemberlistNode(options);
}

class MemberlistNode implements Memberlist {
  readonly #options: MemberlistOptions;
  readonly #delegate: Partial<MemberlistDelegate>;
  readonly #security: Security;
  readonly #transitions: StateTransitions;
  readonly #awareness: LocalHealthScore;
  readonly #acks: AckTable;
  readonly #prober: Prober;
  readonly #pushPull: PushPull;
  readonly #streams: StreamService;
  readonly #handoff: IncomingMessageQueue<{ readonly type: number; readonly body: Uint8Array }>;
  readonly #gossipTicker: Ticker;
  readonly #pushPullTicker: Ticker;
  /** Callbacks that reject the pending operations at shutdown. */
  readonly #pendingRejections = new Set<(error: Error) => void>();
  #socket: DatagramSocket | undefined;
  #listener: StreamListener | undefined;
  /** Whether the last gossip tick sent a message, or a message or a peer has been added since. */
  #mayHaveGossip = false;
  #isShutDown = false;

  constructor(options: MemberlistOptions) {
    const { clock, random, logger, metrics, profile } = options;
    if (options.name === '') throw new Error('memberlist: a member needs a name');
    const label = Buffer.from(options.label ?? '', 'utf8');
    if (label.length > labelBytesMax) throw new Error(`memberlist: the label has more than ${labelBytesMax} bytes`);
    this.#options = options;
    this.#delegate = options.delegate ?? {};
    this.#security = {
      keyring: options.keyring,
      verifyIncoming: options.verifyIncoming ?? true,
      verifyOutgoing: options.verifyOutgoing ?? true,
      label,
    };
    this.#awareness = new LocalHealthScore(profile.awarenessMax);
    this.#acks = new AckTable(clock, Math.floor(random.next() * 2 ** 31));
    this.#transitions = new StateTransitions({
      name: options.name,
      profile,
      awareness: this.#awareness,
      delegate: this.#delegate,
      isAllowed: networkFilter(options.allowedNetworks ?? []),
      sendToAccuser: ({ address, port, protocol }, message) =>
        this.#send({ address, port }, [message], protocol.max >= featureVersion.crc),
      onPeerAdded: () => this.#wakeTickers(),
      onBroadcastQueued: () => this.wakeGossip(),
      clock,
      random,
      logger,
      metrics,
    });
    this.#pushPull = new PushPull({ transitions: this.#transitions, delegate: this.#delegate, logger, metrics, clock });
    this.#streams = new StreamService({
      security: this.#security,
      timeoutMs: profile.streamTimeoutMs,
      compress: profile.compress,
      serve: (request, remote) => this.#serveStream(request, remote),
      streams: options.streams,
      clock,
      random,
      logger,
    });
    this.#prober = new Prober({
      profile,
      table: this.#transitions.table,
      self: () => this.#transitions.self,
      acks: this.#acks,
      awareness: this.#awareness,
      delegate: this.#delegate,
      sendDirect: (to, message) => this.#sendDirect(to, message),
      sendWithoutGossip: (to, messages, { crc }) => this.#send(to, messages, crc),
      streamPing: (to, request, timeoutMs) => this.#streamPing(to, request, timeoutMs),
      onFailed: ({ member }) =>
        this.#transitions.suspect({ Incarnation: member.incarnation, Node: member.name, From: options.name }),
      clock,
      random,
      logger,
      metrics,
    });
    this.#handoff = new IncomingMessageQueue(
      clock,
      profile.handoffQueueDepth,
      ({ type, body }, sender) => this.#handleQueued(type, body, sender),
      () => metrics.count(['memberlist', 'handoff', 'dropped']),
    );
    const { table } = this.#transitions;
    this.#gossipTicker = new Ticker(clock, random, {
      intervalMs: () => profile.gossipIntervalMs,
      isNeeded: () => !table.isAlone && this.#mayHaveGossip,
      tick: () => this.#gossip(),
    });
    this.#pushPullTicker = new Ticker(clock, random, {
      intervalMs: () => pushPullScaledMs(profile.pushPullIntervalMs, this.numRecords),
      isNeeded: () => !table.isAlone,
      tick: () => this.#startPushPull(),
    });
  }

  get name(): string {
    return this.#options.name;
  }

  get local(): SocketAddress {
    if (this.#socket === undefined) throw new Error('memberlist: not started');
    return this.#socket.local;
  }

  get localMember(): MemberlistMember {
    return this.#transitions.self.member;
  }

  get keyring(): Keyring | undefined {
    return this.#options.keyring;
  }

  get healthScore(): number {
    return this.#awareness.score;
  }

  get numAlive(): number {
    return this.#transitions.table.present;
  }

  get numRecords(): number {
    return this.#transitions.table.size;
  }

  get queuedBroadcasts(): number {
    return this.#transitions.broadcasts.length;
  }

  members(): readonly MemberlistMember[] {
    return this.#transitions.table.all().map(({ member }) => member);
  }

  member(name: string): MemberlistMember | undefined {
    return this.#transitions.table.get(name)?.member;
  }

  randomMembers(count: number, accept: (member: MemberlistMember) => boolean): readonly MemberlistMember[] {
    return this.#transitions.table.choose(count, ({ member }) => accept(member)).map(({ member }) => member);
  }

  async start(): Promise<void> {
    await this.#bind();
    const advertised = this.#advertised();
    this.#transitions.addSelf({
      name: this.name,
      address: formatIpBytes(advertised.bytes),
      addressBytes: advertised.bytes,
      port: advertised.port,
      meta: this.#meta(),
      state: 'alive',
      protocol: localProtocol,
      delegate: this.#options.delegateVersions ?? { min: 0, max: 0, current: 0 },
      incarnation: 1,
    });
    this.#transitions.addKnown(this.#options.knownMembers ?? []);
  }

  /** Starts the probe, gossip and push/pull tickers. They are idle while the local member has no peers. */
  #wakeTickers(): void {
    this.#prober.wake();
    this.wakeGossip();
    this.#pushPullTicker.wake();
  }

  wakeGossip(): void {
    this.#mayHaveGossip = true;
    if (!this.#transitions.table.isAlone) this.#gossipTicker.wake();
  }

  async join(addresses: readonly string[]): Promise<JoinResult> {
    let joined = 0;
    const errors: string[] = [];
    const entries = addresses.map((text) => ({ text, lookup: this.#resolve(text) }));
    for await (const { text, lookup } of inJoinOrder(this.#options.clock, entries)) {
      let targets: readonly SocketAddress[];
      try {
        targets = await lookup;
      } catch (error) {
        errors.push(`Failed to resolve ${text}: ${messageOf(error)}`);
        continue;
      }
      for (const target of targets) {
        try {
          await this.#exchangeState(target, true);
          joined++;
        } catch (error) {
          // "Failed to join" is followed by the address without the port, because the underlying error includes the
          // port when it is relevant.
          errors.push(`Failed to join ${target.address}: ${messageOf(error)}`);
        }
      }
    }
    return { joined, errors };
  }

  async ping(name: string, address: string, timeoutMs: number): Promise<boolean> {
    const [to] = await this.#resolve(address).catch(() => []);
    const request = this.#prober.pingOf(this.#acks.nextSequence(), name);
    return to !== undefined && (await this.#streamPing(to, request, timeoutMs));
  }

  async leave(timeoutMs: number): Promise<void> {
    if (this.#transitions.isLeaving || this.#isShutDown) return;
    const isAlone = this.numAlive <= 1;
    const sent = this.#untilSent(timeoutMs, 'timeout waiting for leave broadcast', (onSent) =>
      this.#transitions.leave(onSent),
    );
    if (isAlone) sent.catch(() => {});
    else await sent;
  }

  async updateNode(timeoutMs: number): Promise<void> {
    const meta = this.#meta();
    const isAlone = this.numAlive <= 1;
    const sent = this.#untilSent(timeoutMs, 'timeout waiting for update broadcast', (onSent) =>
      this.#transitions.updateSelf(meta, onSent),
    );
    if (isAlone) sent.catch(() => {});
    else await sent;
  }

  async shutdown(): Promise<void> {
    if (this.#isShutDown) return;
    this.#isShutDown = true;
    this.#prober.stop();
    this.#gossipTicker.stop();
    this.#pushPullTicker.stop();
    this.#transitions.stop();
    this.#acks.clear();
    this.#handoff.clear();
    this.#streams.stop();
    for (const reject of this.#pendingRejections) reject(new Error('memberlist: shut down'));
    this.#socket?.close();
    await this.#listener?.close();
  }

  sendBestEffort(to: SocketAddress, message: Uint8Array): void {
    this.#send(to, [userMessage(message)], false);
  }

  async sendReliable(to: SocketAddress, message: Uint8Array): Promise<void> {
    await this.#streams.send(to, encodeStreamUser(message));
  }

  async #bind(): Promise<void> {
    const { bind, streams, datagrams } = this.#options;
    for (let attempt = 1; ; attempt++) {
      const listener = await streams.listen(bind, (stream: Stream) => this.#streams.accept(stream));
      try {
        this.#socket = await datagrams.bind({ address: bind.address, port: listener.local.port }, (packet, from) =>
          this.#onPacket(packet, from),
        );
        this.#listener = listener;
        return;
      } catch (error) {
        await listener.close();
        if (bind.port !== 0 || attempt === bindAttemptsMax) throw error;
      }
    }
  }

  #advertised(): { readonly bytes: Uint8Array; readonly port: number } {
    const { advertise, bind } = this.#options;
    const address = advertise?.address ?? bind.address;
    const bytes = parseIpBytesAsWritten(address);
    if (bytes === undefined) throw new Error(`memberlist: ${JSON.stringify(address)} is not an IP address`);
    if (bytes.every((byte) => byte === 0)) {
      throw new Error(`memberlist: ${address} cannot be advertised; set the address at which peers reach this member`);
    }
    return { bytes, port: advertise === undefined || advertise.port === 0 ? this.local.port : advertise.port };
  }

  #meta(): Uint8Array {
    const meta = this.#delegate.nodeMeta?.(metaBytesMax) ?? new Uint8Array();
    if (meta.length > metaBytesMax) {
      throw new Error(`memberlist: the member's meta has ${meta.length} bytes, the limit is ${metaBytesMax}`);
    }
    return meta;
  }

  /** Waits until a broadcast has been transmitted, for at most `timeoutMs`. */
  #untilSent(timeoutMs: number, timeoutText: string, queue: (onSent: () => void) => void): Promise<void> {
    return new Promise((resolve, reject) => {
      const settle = (error: Error | undefined): void => {
        timer.cancel();
        this.#pendingRejections.delete(settle);
        if (error === undefined) resolve();
        else reject(error);
      };
      const timer = this.#options.clock.after(timeoutMs, () => settle(new Error(timeoutText)));
      this.#pendingRejections.add(settle);
      queue(() => settle(undefined));
    });
  }

  #onPacket(packet: Uint8Array, from: SocketAddress): void {
    if (this.#isShutDown) return;
    const { logger, metrics } = this.#options;
    metrics.count(['memberlist', 'udp', 'received'], packet.length);
    const dropped = (problem: string): void => {
      metrics.count(['memberlist', 'udp', 'dropped']);
      logger.debug('dropping a message', { from: from.address, error: problem });
    };
    try {
      openPacket(
        packet,
        this.#security,
        (type, body) => {
          try {
            this.#onMessage(type, body, from);
          } catch (error) {
            dropped(messageOf(error));
          }
        },
        dropped,
      );
    } catch (error) {
      dropped(messageOf(error));
    }
  }

  #onMessage(type: number, body: Uint8Array, from: SocketAddress): void {
    switch (type) {
      case messageType.ping:
        this.#prober.servePing(decodeBody(ping, body), from);
        return;
      case messageType.indirectPing: {
        const request = decodeBody(indirectPing, body);
        const target = request.Target;
        if (target === null || !isAddress(target)) throw new Error('an indirect ping has no target address');
        const port = request.Port === 0 ? this.local.port : request.Port;
        this.#prober.serveIndirectPing(request, from, { address: formatIpBytes(target), port });
        return;
      }
      case messageType.ack: {
        const { SeqNo, Payload } = decodeBody(ack, body);
        this.#acks.ack(SeqNo, Payload ?? new Uint8Array());
        return;
      }
      case messageType.nack:
        this.#acks.nack(decodeBody(nack, body).SeqNo);
        return;
      case messageType.alive:
        this.#handoff.push({ type, body }, from.address, 'urgent');
        return;
      case messageType.suspect:
      case messageType.dead:
      case messageType.user:
        this.#handoff.push({ type, body }, from.address, 'low');
        return;
      default:
        throw new Error(`msg type (${type}) not supported`);
    }
  }

  #handleQueued(type: number, body: Uint8Array, sender: string): void {
    try {
      if (type === messageType.alive) this.#transitions.alive(decodeBody(alive, body), sender);
      else if (type === messageType.suspect) this.#transitions.suspect(decodeBody(suspect, body));
      else if (type === messageType.dead) this.#transitions.dead(decodeBody(dead, body));
      else this.#delegate.notifyMessage?.(body);
    } catch (error) {
      this.#options.logger.debug('dropping a message', { from: sender, error: messageOf(error) });
    }
  }

  /** Sends one message and fills the rest of the packet with queued gossip. */
  #sendDirect(to: SocketAddress, message: Uint8Array): void {
    this.#send(to, [message, ...this.#takeBroadcasts(message.length + compoundPartBytes)], false);
  }

  #send(to: SocketAddress, messages: readonly Uint8Array[], crc: boolean): void {
    if (this.#socket === undefined || this.#isShutDown) return;
    const { profile, random, metrics } = this.#options;
    for (const packet of sealPackets(messages, this.#security, { compress: profile.compress, crc, random })) {
      metrics.count(['memberlist', 'udp', 'sent'], packet.length);
      this.#socket.send(packet, to);
    }
  }

  /**
   * Returns the gossip messages that fit into a packet in which `directBytes` are already used. Membership messages
   * have priority over those of the delegate (Serf).
   */
  #takeBroadcasts(directBytes: number): Uint8Array[] {
    const budget = packetBudget(this.#options.profile.packetBytesMax, this.#security, directBytes);
    const messages = this.#transitions.broadcasts.take(compoundPartBytes, budget);
    if (this.#delegate.broadcasts === undefined) return messages;
    const left = messages.reduce((left, { length }) => left - length - compoundPartBytes, budget);
    for (const message of this.#delegate.broadcasts(compoundPartBytes + userOverhead, left)) {
      if (message.length > 0) messages.push(userMessage(message));
    }
    return messages;
  }

  #gossip(): void {
    const { clock, profile } = this.#options;
    const nowMs = clock.monotonicMs();
    const isTarget = (record: MemberRecord): boolean =>
      record !== this.#transitions.self &&
      (record.isPresent ||
        (record.member.state === 'dead' && nowMs - record.stateChangedMs <= profile.gossipToTheDeadMs));
    this.#mayHaveGossip = false;
    for (const { member } of this.#transitions.table.choose(profile.gossipNodes, isTarget)) {
      const messages = this.#takeBroadcasts(crcHeaderBytes);
      if (messages.length === 0) return;
      this.#mayHaveGossip = true;
      this.#send({ address: member.address, port: member.port }, messages, member.protocol.max >= featureVersion.crc);
    }
  }

  #serveStream(
    request: StreamMessage,
    remote: SocketAddress,
  ): { readonly reply: Uint8Array | null; readonly afterReply?: () => void } {
    switch (request.type) {
      case 'pushPull':
        return {
          reply: this.#pushPull.localState(request.join),
          afterReply: () => void this.#pushPull.mergeIncoming(request, remote.address),
        };
      case 'ping': {
        const { Node, SeqNo } = request.ping;
        if (Node !== '' && Node !== this.name) {
          this.#options.logger.warn('got a ping for another node', { node: Node, from: remote.address });
          return { reply: null };
        }
        this.#delegate.notifyPinged?.(request.ping.SourceNode);
        return { reply: encodeMessage(messageType.ack, ack, { SeqNo, Payload: null }) };
      }
      case 'user':
        return { reply: null, afterReply: () => this.#delegate.notifyMessage?.(request.payload) };
      case 'ack':
      case 'error':
      case 'other':
        this.#options.logger.warn('received a stream message that is not a request', {
          from: remote.address,
          type: request.type,
        });
        return { reply: null };
    }
  }

  async #streamPing(to: SocketAddress, request: Ping, timeoutMs: number): Promise<boolean> {
    try {
      const reply = await this.#streams.exchange(to, encodeMessage(messageType.ping, ping, request), timeoutMs);
      return reply.type === 'ack' && reply.ack.SeqNo === request.SeqNo;
    } catch {
      return false;
    }
  }

  #startPushPull(): void {
    const { self } = this.#transitions;
    const [target] = this.#transitions.table.choose(1, (record) => record !== self && record.member.state === 'alive');
    if (target === undefined) return;
    const { address, port } = target.member;
    void this.#exchangeState({ address, port }, false).catch((error: unknown) => {
      if (this.#isShutDown) return;
      this.#options.logger.error('push/pull failed', { node: target.name, error: messageOf(error) });
    });
  }

  async #exchangeState(to: SocketAddress, isJoin: boolean): Promise<void> {
    const reply = await this.#streams.exchange(to, this.#pushPull.localState(isJoin));
    if (this.#isShutDown) throw new Error('memberlist: shut down');
    if (reply.type !== 'pushPull') throw new Error(`received invalid msgType (${reply.type})`);
    // The merge counts as a join only if this node's request was a join. The join flag of the reply is ignored.
    await this.#pushPull.merge({ ...reply, join: isJoin });
  }

  async #resolve(text: string): Promise<readonly SocketAddress[]> {
    const { host, port } = parseJoinAddress(text, this.local.port);
    if (parseIpBytesAsWritten(host) !== undefined) return [{ address: host, port }];
    if (this.#options.resolve === undefined)
      throw new Error('only IP addresses can be joined, because no resolver is configured');
    const addresses = await this.#options.resolve(host);
    if (addresses.length === 0) throw new Error(`no such host ${host}`);
    return addresses.map((address) => ({ address, port }));
  }
}
