/** The transport interface of the Raft driver. network-transport.ts implements it over streams. */
import type { RaftRequest, RaftResponse } from '../messages.ts';

/** A remote Raft server. */
export interface RaftPeer {
  readonly id: string;
  /** The `ip:port` of its RPC port. */
  readonly address: string;
}

/** The streamed state of a snapshot, exactly `size` bytes. */
export interface SnapshotBody {
  readonly size: number;
  readonly chunks: AsyncIterable<Uint8Array>;
}

/** A response with its error text. A non-empty `error` means that the request failed on the remote server. */
export interface RaftReply {
  readonly error: string;
  readonly message: RaftResponse;
}

export interface RaftTransport {
  /**
   * Sends a request. Requests to one peer are sent in call order, except that heartbeats bypass entries.
   * @throws Error if there is no response or it contains an error.
   * @throws UnsupportedRequest if the peer does not support the request type.
   */
  call(to: RaftPeer, request: RaftRequest, body?: SnapshotBody): Promise<RaftResponse>;
  /** Passes incoming requests to `handler`. A body is valid only until the handler responds. */
  serve(handler: (request: RaftRequest, body: SnapshotBody | undefined) => Promise<RaftReply>): void;
  close(): Promise<void>;
}

/** The peer does not support this request type. */
export class UnsupportedRequest extends Error {
  constructor(message: string) {
    super(message);
    this.name = 'UnsupportedRequest';
  }
}
