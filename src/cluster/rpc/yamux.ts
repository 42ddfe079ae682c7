/**
 * Implements yamux, which multiplexes the RPC streams between a client and a server over one connection. Frames have a
 * 12-byte header and carry data, window updates or pings. Each direction of a stream has a 256 KiB window, so a slow
 * reader blocks only its own stream. Pings detect a dead peer.
 *
 * It avoids two known problems of Consul servers. Every incoming stream is accepted, acknowledged and served
 * immediately, independently of the others. An outgoing stream is not announced until its first byte is written,
 * because Consul closes the whole connection if a stream ends before its first byte.
 *
 * Existing libraries do not fit: `yamux-js` loses a frame that is split across two chunks, and `@libp2p/yamux` closes
 * streams that are idle for two minutes, as blocking queries are.
 */
import type { Clock, SocketAddress, Stream, StreamEvents, Timer } from '../../base/interfaces/index.ts';
import { ByteQueue, invariant } from '../../base/lib/index.ts';

const headerBytes = 12;
const protocolVersion = 0;

const frameData = 0;
const frameWindow = 1;
const framePing = 2;
const frameGoAway = 3;

const flagSyn = 1;
const flagAck = 2;
const flagFin = 4;
const flagRst = 8;

const goAwayNormal = 0;
const goAwayProtocolError = 1;

/** The initial window of each stream direction, in bytes. The protocol fixes this value. */
const windowBytes = 262_144;
/** The receiver sends a window update after it has consumed this many bytes. */
const windowUpdateBytes = windowBytes / 2;
/** A send window above this size is a protocol error. */
const windowBytesMax = 2 ** 32;
/** The maximum size of an outgoing data frame. It is small enough for streams to interleave fairly. */
const dataFrameBytesMax = 32_768;
/** Frames are batched into one write up to this size. */
const batchBytesMax = 65_536;
/** The number of queued bytes at which a stream's `write` returns false. */
const streamQueueBytesMax = windowBytes;
/** The interval between keepalive pings, which both sides send. */
const keepaliveMs = 30_000;
/** The session is closed if a ping is not acknowledged within this time. */
const keepaliveTimeoutMs = 10_000;
/** The session is closed if writes make no progress for this long. */
const writeTimeoutMs = 10_000;
/** How long a peer may take to acknowledge a stream, as in newer versions of the protocol. */
const openTimeoutMs = 75_000;
/** How long a peer may keep a half-closed stream open, as in newer yamux versions. */
const closeTimeoutMs = 300_000;
/**
 * The maximum number of outgoing streams that the peer has not acknowledged yet. A stream counts even before its SYN is
 * sent. The peer rejects streams beyond this number.
 */
const unacknowledgedMax = 256;
const lastStreamId = 0xffff_ffff;

/**
 * The maximum number of concurrent streams in a session. A client opens another connection if it needs more. If the
 * `admitsStream` option is set, it replaces this limit for incoming streams.
 */
const yamuxStreamsMax = 2048;
/** The limit on received but unread bytes across all streams of a session. A well-behaved client has almost none. */
const unreadBytesMax = 4 * 1024 * 1024;
/**
 * The session is closed if this many bytes are queued for a peer that does not read. Only control frames can reach this
 * limit, because backpressure stops data frames much earlier.
 */
const queuedBytesMax = 8 * 1024 * 1024;

/** A session-level failure. Clients match on these messages. */
class YamuxError extends Error {
  constructor(message: string) {
    super(message);
    this.name = 'YamuxError';
  }
}

export interface YamuxOptions {
  readonly clock: Clock;
  /** The client uses odd stream IDs and the server uses even ones. */
  readonly role: 'client' | 'server';
  /** Handles a stream that the peer opens. Without a handler, incoming streams are reset. */
  readonly onStream?: (stream: Stream) => void;
  /** Decides whether the peer may open another stream. A refused stream is reset. */
  readonly admitsStream?: (session: YamuxSession) => boolean;
  /** Called when a slot for a new stream becomes free (see {@link YamuxSession.isBacklogFull}). */
  readonly onStreamAvailable?: () => void;
  /**
   * Called when the session and all its streams have closed. @param error The cause, or null after a graceful close.
   */
  readonly onClose?: (error: Error | null) => void;
}

export class YamuxSession {
  readonly #connection: Stream;
  readonly #options: YamuxOptions;
  readonly #streams = new Map<number, YamuxStream>();
  /** The streams that have data to send and room in their send window, in round-robin order. */
  readonly #ready = new Set<YamuxStream>();
  readonly #parser: FrameParser;
  /**
   * The stream that receives the payload of the current data frame. It is looked up only once, when the frame header
   * arrives. A stream with the same ID could be opened while the payload is still arriving. That stream must not
   * receive the payload, because it has reserved no window for it.
   */
  #receiving: YamuxStream | undefined;
  #nextId: number;
  #unacknowledged = 0;
  #unread = 0;
  /** Whether the peer has sent GoAway and accepts no more streams. */
  #remoteGoAway = false;
  #closed = false;
  /** Whether the connection's write buffer is full, so that no data frames are sent until it drains. */
  #full = false;
  #writeTimer: Timer | undefined;
  #queuedAtTimer = 0;
  #pingTimer: Timer | undefined;
  #pingValue = 0;
  #pingAcked = true;
  /** The nesting depth of `run`. The outermost call writes the batched frames to the connection. */
  #depth = 0;
  #batch: Uint8Array[] = [];
  #batchBytes = 0;

  /** Starts the server side of a session. The connection's event handlers keep it from being garbage collected. */
  static serve(connection: Stream, options: Omit<YamuxOptions, 'role'>): YamuxSession {
    return new YamuxSession(connection, { ...options, role: 'server' });
  }

  /** Takes ownership of `connection`. */
  constructor(connection: Stream, options: YamuxOptions) {
    this.#connection = connection;
    this.#options = options;
    this.#nextId = options.role === 'client' ? 1 : 2;
    this.#parser = new FrameParser({
      frame: (head) => this.#onFrame(head),
      payload: (bytes) => this.#receiving?.deliver(bytes),
      payloadEnd: (head) => {
        if (!this.#closed && this.#receiving !== undefined) this.#onFlags(this.#receiving, head.flags);
      },
    });
    this.#pingTimer = options.clock.after(keepaliveMs, () => this.#ping());
    connection.subscribe({
      onData: (bytes) => this.run(() => this.#onBytes(bytes)),
      onEnd: () => this.#close(new YamuxError('EOF')),
      onDrain: () => {
        this.#full = false;
        this.#writeTimer?.cancel();
        this.#writeTimer = undefined;
        this.run(() => this.#pump());
      },
      onClose: (error) => this.#close(error ?? new YamuxError('EOF')),
    });
  }

  get closed(): boolean {
    return this.#closed;
  }

  /** Whether {@link open} can succeed, which requires an open session and a peer that still accepts streams. */
  get usable(): boolean {
    return !this.#closed && !this.#remoteGoAway && this.#nextId <= lastStreamId;
  }

  /**
   * Whether the limit of unacknowledged streams is reached, so that no stream can be opened until the peer acknowledges
   * one.
   */
  get isBacklogFull(): boolean {
    return this.#unacknowledged >= unacknowledgedMax;
  }

  /** The number of open streams. */
  get streamCount(): number {
    return this.#streams.size;
  }

  /**
   * Opens a stream. Its SYN is sent only with its first byte, so an unused stream costs nothing.
   * @throws YamuxError `session shutdown` or `streams exhausted`, or if the peer accepts no more streams.
   */
  open(): Stream {
    if (this.#closed) throw new YamuxError('session shutdown');
    if (this.#remoteGoAway) throw new YamuxError('remote end is not accepting connections');
    if (this.#nextId > lastStreamId || this.isBacklogFull || this.#streams.size >= yamuxStreamsMax) {
      throw new YamuxError('streams exhausted');
    }
    // The stream counts as unacknowledged before its SYN is sent, because many may be opened before the first write.
    this.#unacknowledged++;
    const stream = new YamuxStream(this, this.#nextId, this.#connection, 'local');
    this.#nextId += 2;
    this.#streams.set(stream.id, stream);
    return stream;
  }

  /** Closes the session and its streams. Like hashicorp/yamux, it closes the connection without sending GoAway. */
  close(): void {
    this.#close(null);
  }

  /** @internal Runs one step. The frames that it produces are sent in one write when the outermost step ends. */
  run(step: () => void): void {
    this.#depth++;
    try {
      step();
    } finally {
      this.#depth--;
      if (this.#depth === 0) this.#flush();
    }
  }

  /** @internal The clock that the session's streams use for their timers. */
  get clock(): Clock {
    return this.#options.clock;
  }

  /** @internal Sends the SYN of an outgoing stream. */
  announce(stream: YamuxStream): void {
    this.#send(frameWindow, flagSyn, stream.id, 0);
  }

  /** @internal Called when an outgoing stream is acknowledged, or closes before that. */
  acknowledged(): void {
    this.#unacknowledged--;
    this.#options.onStreamAvailable?.();
  }

  /** @internal Sends a window update frame, which can also carry a stream's FIN or RST flag. */
  sendWindow(id: number, flags: number, delta: number): void {
    this.#send(frameWindow, flags, id, delta);
  }

  /** @internal Schedules a stream that has data to send and room in its send window. */
  scheduleSend(stream: YamuxStream): void {
    this.#ready.add(stream);
    this.#pump();
  }

  /** @internal Removes a closed stream from the session. */
  forget(stream: YamuxStream): void {
    this.#ready.delete(stream);
    if (this.#streams.get(stream.id) === stream) this.#streams.delete(stream.id);
  }

  /** @internal Tracks the received bytes that the streams' readers have not consumed yet. */
  unreadChanged(bytes: number): void {
    this.#unread += bytes;
    if (this.#unread > unreadBytesMax) this.#violation('the limit of unread data is exceeded');
  }

  /** @internal Closes the session because of a protocol error by the peer. */
  peerViolation(problem: string): void {
    this.#violation(problem);
  }

  #onBytes(bytes: Uint8Array): void {
    if (!this.#closed) this.#parser.push(bytes);
  }

  #onFrame(head: FrameHead): void {
    if (this.#closed) return;
    if (head.version !== protocolVersion) return this.#violation(`unsupported frame version ${head.version}`);
    switch (head.type) {
      case frameData:
      case frameWindow:
        return this.#onStreamFrame(head);
      case framePing:
        if ((head.flags & flagSyn) !== 0) this.#send(framePing, flagAck, 0, head.length);
        else if (head.length === this.#pingValue) this.#pingAcked = true;
        return;
      case frameGoAway:
        if (head.length === goAwayNormal) this.#remoteGoAway = true;
        else this.#close(new YamuxError(`the peer closed the session with code ${head.length}`));
        return;
      default:
        return this.#violation(`unknown frame type ${head.type}`);
    }
  }

  #onStreamFrame(head: FrameHead): void {
    if ((head.flags & flagSyn) !== 0) this.#accept(head.id);
    const stream = this.#streams.get(head.id);
    if (head.type === frameData) this.#receiving = stream;
    // Frames for locally closed streams may still be in flight and are skipped.
    if (this.#closed || stream === undefined) return;
    if ((head.flags & flagAck) !== 0) stream.onAck();
    if (head.type === frameData) {
      if (!stream.takeWindow(head.length)) return this.#violation('the receive window is exceeded');
      return;
    }
    if (!stream.onWindow(head.length)) return this.#violation('a window beyond 2^32');
    this.#onFlags(stream, head.flags);
  }

  #onFlags(stream: YamuxStream, flags: number): void {
    if ((flags & flagRst) !== 0) stream.onReset();
    else if ((flags & flagFin) !== 0 && !stream.onFin()) this.#violation('a stream was closed twice');
  }

  #accept(id: number): void {
    if (this.#streams.has(id)) return this.#violation(`stream ${id} opened twice`);
    const { onStream, admitsStream } = this.#options;
    if (onStream === undefined || !(admitsStream?.(this) ?? this.#streams.size < yamuxStreamsMax)) {
      this.#send(frameWindow, flagRst, id, 0);
      return;
    }
    const stream = new YamuxStream(this, id, this.#connection, 'remote');
    this.#streams.set(id, stream);
    this.#send(frameWindow, flagAck, id, 0);
    onStream(stream);
  }

  #ping(): void {
    if (this.#closed) return;
    if (!this.#pingAcked) return this.#close(new YamuxError('keepalive timeout'));
    this.#pingAcked = false;
    const value = this.#pingValue;
    this.run(() => this.#send(framePing, flagSyn, 0, value));
    this.#pingTimer = this.#options.clock.after(keepaliveTimeoutMs, () => {
      if (!this.#pingAcked) return this.#close(new YamuxError('keepalive timeout'));
      this.#pingValue = (value + 1) >>> 0;
      this.#pingTimer = this.#options.clock.after(keepaliveMs - keepaliveTimeoutMs, () => this.#ping());
    });
  }

  /** Sends frames from the ready streams in round-robin order until the connection is full. */
  #pump(): void {
    while (!this.#full && !this.#closed) {
      const next = this.#ready.values().next();
      if (next.done === true) return;
      const stream = next.value;
      this.#ready.delete(stream);
      const payload = stream.takeToSend(dataFrameBytesMax);
      if (payload.length > 0) {
        this.#send(frameData, 0, stream.id, payload.length, payload);
        if (this.#batchBytes >= batchBytesMax) this.#flush();
      }
      if (stream.canSend) this.#ready.add(stream);
      else stream.onSent();
    }
  }

  #send(type: number, flags: number, id: number, length: number, payload?: Uint8Array): void {
    if (this.#closed) return;
    const head = Buffer.alloc(headerBytes);
    head[0] = protocolVersion;
    head[1] = type;
    head.writeUInt16BE(flags, 2);
    head.writeUInt32BE(id, 4);
    head.writeUInt32BE(length, 8);
    this.#batch.push(head);
    this.#batchBytes += headerBytes;
    if (payload !== undefined) {
      this.#batch.push(payload);
      this.#batchBytes += payload.length;
    }
  }

  #flush(): void {
    if (this.#batch.length === 0) return;
    const batch = this.#batch.length === 1 ? this.#batch[0]! : Buffer.concat(this.#batch, this.#batchBytes);
    this.#batch = [];
    this.#batchBytes = 0;
    if (this.#connection.write(batch) || this.#closed) return;
    this.#full = true;
    if (this.#connection.queuedBytes > queuedBytesMax) {
      this.#close(new YamuxError('the peer sends requests but does not read the responses'));
      return;
    }
    if (this.#writeTimer === undefined) this.#watchWrite();
  }

  /** Closes the session if the write queue does not shrink within the write timeout. */
  #watchWrite(): void {
    this.#queuedAtTimer = this.#connection.queuedBytes;
    this.#writeTimer = this.#options.clock.after(writeTimeoutMs, () => {
      if (this.#connection.queuedBytes >= this.#queuedAtTimer) this.#close(new YamuxError('connection write timeout'));
      else this.#watchWrite();
    });
  }

  #violation(problem: string): void {
    if (this.#closed) return;
    this.#send(frameGoAway, 0, 0, goAwayProtocolError);
    this.#flush();
    this.#close(new YamuxError(`yamux protocol error: ${problem}`));
  }

  #close(error: Error | null): void {
    if (this.#closed) return;
    if (error === null) this.#flush();
    this.#closed = true;
    this.#batch = [];
    this.#pingTimer?.cancel();
    this.#writeTimer?.cancel();
    this.#connection.destroy();
    const streams = [...this.#streams.values()];
    this.#streams.clear();
    this.#ready.clear();
    for (const stream of streams) stream.onSessionClosed(error ?? new YamuxError('session shutdown'));
    this.#options.onClose?.(error);
  }
}

/** One stream of a session. */
class YamuxStream implements Stream {
  readonly id: number;
  readonly local: SocketAddress;
  readonly remote: SocketAddress;
  readonly #session: YamuxSession;
  #events: StreamEvents | undefined;
  #paused = false;
  /** Received data that has not been delivered yet. */
  readonly #inbox = new ByteQueue();
  #consumed = 0;
  #receiveWindow = windowBytes;
  #sendWindow = windowBytes;
  readonly #outbox: Uint8Array[] = [];
  #queued = 0;
  /** Whether `write` has returned false, so that the writer is waiting for `onDrain`. */
  #writerWaits = false;
  /** The handshake state. An outgoing stream is first unannounced and then waits for the ACK. */
  #opening: 'unannounced' | 'announced' | 'done';
  #ended = false;
  #finSent = false;
  #finReceived = false;
  #endDelivered = false;
  #closed = false;
  #closeError: Error | null = null;
  #closeDelivered = false;
  #openTimer: Timer | undefined;
  #closeTimer: Timer | undefined;
  #delivering = false;

  constructor(session: YamuxSession, id: number, connection: Stream, openedBy: 'local' | 'remote') {
    this.#session = session;
    this.id = id;
    this.local = connection.local;
    this.remote = connection.remote;
    this.#opening = openedBy === 'local' ? 'unannounced' : 'done';
  }

  subscribe(events: StreamEvents): void {
    this.#events = events;
    this.#session.run(() => this.#deliver());
  }

  get queuedBytes(): number {
    return this.#queued;
  }

  write(bytes: Uint8Array): boolean {
    if (this.#closed || this.#ended) return true;
    if (bytes.length > 0) {
      this.#session.run(() => {
        this.#announce();
        this.#outbox.push(bytes);
        this.#queued += bytes.length;
        if (this.canSend) this.#session.scheduleSend(this);
      });
    }
    if (this.#queued < streamQueueBytesMax) return true;
    this.#writerWaits = true;
    return false;
  }

  pause(): void {
    this.#paused = true;
  }

  resume(): void {
    if (!this.#paused) return;
    this.#paused = false;
    this.#session.run(() => this.#deliver());
  }

  end(): void {
    if (this.#ended || this.#closed) return;
    this.#ended = true;
    this.#session.run(() => this.#sendFin());
  }

  destroy(): void {
    if (this.#closed) return;
    this.#session.run(() => {
      if (this.#opening !== 'unannounced') this.#session.sendWindow(this.id, flagRst, 0);
      this.#finish(null);
    });
  }

  /** Whether the stream has data to send and room in its send window. */
  get canSend(): boolean {
    return this.#queued > 0 && this.#sendWindow > 0 && !this.#closed;
  }

  /** Removes at most `max` bytes from the send queue and subtracts them from the send window. */
  takeToSend(max: number): Uint8Array {
    const first = this.#outbox[0];
    if (first === undefined || this.#closed) return new Uint8Array();
    const size = Math.min(max, first.length, this.#sendWindow);
    if (size === first.length) this.#outbox.shift();
    else this.#outbox[0] = first.subarray(size);
    this.#queued -= size;
    this.#sendWindow -= size;
    return first.subarray(0, size);
  }

  /** Called when the session has sent as much of this stream's queued data as its send window allows. */
  onSent(): void {
    if (this.#ended) this.#sendFin();
    if (!this.#writerWaits || this.#queued > streamQueueBytesMax / 2 || this.#closed) return;
    this.#writerWaits = false;
    this.#events?.onDrain();
  }

  onAck(): void {
    if (this.#opening !== 'announced') return;
    this.#opening = 'done';
    this.#openTimer?.cancel();
    this.#openTimer = undefined;
    this.#session.acknowledged();
  }

  /** @returns False if the window would exceed the protocol maximum. */
  onWindow(delta: number): boolean {
    this.#sendWindow += delta;
    if (this.#sendWindow > windowBytesMax) return false;
    if (this.canSend) this.#session.scheduleSend(this);
    return true;
  }

  /** Reserves receive window for an incoming data frame. Returns false if the frame exceeds the window. */
  takeWindow(bytes: number): boolean {
    if (bytes > this.#receiveWindow) return false;
    this.#receiveWindow -= bytes;
    return true;
  }

  deliver(bytes: Uint8Array): void {
    // Data after FIN is discarded.
    if (this.#closed || this.#finReceived) return;
    this.#inbox.push(bytes);
    this.#session.unreadChanged(bytes.length);
    this.#deliver();
  }

  /** @returns False if a FIN was already received. */
  onFin(): boolean {
    if (this.#finReceived) return false;
    this.#finReceived = true;
    this.#deliver();
    return true;
  }

  onReset(): void {
    this.#finish(new YamuxError('stream reset'));
  }

  onSessionClosed(error: Error): void {
    this.#finish(error);
  }

  #announce(): void {
    if (this.#opening !== 'unannounced') return;
    this.#opening = 'announced';
    this.#session.announce(this);
    this.#openTimer = this.#session.clock.after(openTimeoutMs, () =>
      this.#session.peerViolation(`stream ${this.id} was not acknowledged`),
    );
  }

  #sendFin(): void {
    if (this.#queued > 0 || this.#finSent || this.#closed) return;
    this.#finSent = true;
    // A stream that never sent its SYN is closed without a FIN, because the peer does not know it.
    if (this.#opening === 'unannounced') return this.#finish(null);
    this.#session.sendWindow(this.id, flagFin, 0);
    if (this.#endDelivered) return this.#finish(null);
    this.#closeTimer = this.#session.clock.after(closeTimeoutMs, () => this.destroy());
  }

  /** Delivers buffered data while there is a subscriber and the stream is not paused. */
  #deliver(): void {
    if (this.#delivering || this.#events === undefined) return;
    this.#delivering = true;
    while (!this.#paused && !this.#closed) {
      const bytes = this.#inbox.shift();
      if (bytes === undefined) break;
      this.#session.unreadChanged(-bytes.length);
      this.#consume(bytes.length);
      this.#events.onData(bytes);
    }
    this.#delivering = false;
    if (this.#finReceived && !this.#endDelivered && !this.#closed && this.#inbox.bytes === 0 && !this.#paused) {
      this.#endDelivered = true;
      this.#events.onEnd();
      if (this.#finSent) this.#finish(null);
    }
    this.#deliverClose();
  }

  #consume(bytes: number): void {
    this.#consumed += bytes;
    if (this.#consumed < windowUpdateBytes || this.#finReceived) return;
    this.#receiveWindow += this.#consumed;
    invariant(this.#receiveWindow <= windowBytes, 'a window must not exceed its initial size');
    this.#session.sendWindow(this.id, 0, this.#consumed);
    this.#consumed = 0;
  }

  #finish(error: Error | null): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#closeError = error;
    this.#openTimer?.cancel();
    this.#closeTimer?.cancel();
    if (this.#opening !== 'done') this.#session.acknowledged();
    this.#opening = 'done';
    const unread = this.#inbox.bytes;
    this.#inbox.clear();
    this.#outbox.length = 0;
    this.#queued = 0;
    this.#session.unreadChanged(-unread);
    this.#session.forget(this);
    this.#deliverClose();
  }

  #deliverClose(): void {
    if (!this.#closed || this.#closeDelivered || this.#events === undefined) return;
    this.#closeDelivered = true;
    this.#events.onClose(this.#closeError);
  }
}

interface FrameHead {
  readonly version: number;
  readonly type: number;
  readonly flags: number;
  readonly id: number;
  /** The payload size of a data frame. In other frames it is the window delta, ping value or error code. */
  readonly length: number;
}

interface FrameEvents {
  frame(head: FrameHead): void;
  /** Receives each chunk of a data frame's payload on arrival. */
  payload(bytes: Uint8Array): void;
  payloadEnd(head: FrameHead): void;
}

/** Splits the bytes of a connection into frames, regardless of chunk boundaries. */
class FrameParser {
  readonly #events: FrameEvents;
  readonly #head = Buffer.alloc(headerBytes);
  #headFilled = 0;
  #data: FrameHead | undefined;
  #missing = 0;

  constructor(events: FrameEvents) {
    this.#events = events;
  }

  push(bytes: Uint8Array): void {
    let at = 0;
    while (at < bytes.length) {
      if (this.#data !== undefined) {
        const size = Math.min(this.#missing, bytes.length - at);
        this.#missing -= size;
        this.#events.payload(bytes.subarray(at, at + size));
        at += size;
        if (this.#missing === 0) this.#endData(this.#data);
        continue;
      }
      const size = Math.min(headerBytes - this.#headFilled, bytes.length - at);
      this.#head.set(bytes.subarray(at, at + size), this.#headFilled);
      this.#headFilled += size;
      at += size;
      if (this.#headFilled === headerBytes) this.#onHead();
    }
  }

  #onHead(): void {
    this.#headFilled = 0;
    const head: FrameHead = {
      version: this.#head[0]!,
      type: this.#head[1]!,
      flags: this.#head.readUInt16BE(2),
      id: this.#head.readUInt32BE(4),
      length: this.#head.readUInt32BE(8),
    };
    this.#events.frame(head);
    if (head.type !== frameData) return;
    this.#missing = head.length;
    if (head.length === 0) this.#endData(head);
    else this.#data = head;
  }

  #endData(head: FrameHead): void {
    this.#data = undefined;
    this.#events.payloadEnd(head);
  }
}
