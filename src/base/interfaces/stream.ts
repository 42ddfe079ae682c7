/** An ordered, bidirectional byte stream with backpressure, such as TCP or TLS. */

/** An IP address and a port. */
export interface SocketAddress {
  /** IPv4 or IPv6 in text, without brackets. */
  readonly address: string;
  readonly port: number;
}

/** The events of a stream. `onClose` is called exactly once and is the last event. */
export interface StreamEvents {
  /** Called with received bytes, which the handler may keep without copying. */
  onData(bytes: Uint8Array): void;
  /** The peer has finished sending. The local side may still write. */
  onEnd(): void;
  /** The stream is writable again after a `write` returned false. */
  onDrain(): void;
  /** The stream has closed. @param error the cause, or null after an orderly close. */
  onClose(error: Error | null): void;
}

export interface Stream {
  readonly local: SocketAddress;
  readonly remote: SocketAddress;
  /**
   * Sets the event handlers. Events are buffered until the first call. A later call replaces the handlers, for example
   * when the first byte of a connection selects the protocol.
   */
  subscribe(events: StreamEvents): void;
  /**
   * Queues bytes for sending. The call is ignored after the stream has closed.
   * @returns False if the queue is full. The caller should then wait for `onDrain`.
   */
  write(bytes: Uint8Array): boolean;
  /** Bytes queued and not yet taken by the network. */
  readonly queuedBytes: number;
  /** Pauses delivery, which applies backpressure to the peer. */
  pause(): void;
  resume(): void;
  /** Flushes the queue and then closes the write side. */
  end(): void;
  /** Closes both sides immediately and discards queued bytes. */
  destroy(): void;
}

export interface StreamListener {
  /** The listen address. The port is never 0. */
  readonly local: SocketAddress;
  /** Stops accepting connections. Existing streams stay open. */
  close(): Promise<void>;
}

export interface StreamNetwork {
  /**
   * Opens a stream.
   * @param options.timeoutMs The connection timeout.
   * @param options.from The local address to connect from.
   * @throws Error if the connection is refused, the peer is unreachable, the timeout expires or the signal aborts.
   */
  connect(
    to: SocketAddress,
    options: { readonly timeoutMs: number; readonly from?: string; readonly signal?: AbortSignal },
  ): Promise<Stream>;
  /**
   * Starts listening. Port 0 picks a free port.
   * @throws Error if the address is in use or is not local.
   */
  listen(at: SocketAddress, onStream: (stream: Stream) => void): Promise<StreamListener>;
}
