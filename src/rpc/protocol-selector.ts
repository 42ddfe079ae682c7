/**
 * The first byte of a connection to port 8300 says what it carries. With native TLS the name chosen by ALPN says it
 * instead.
 */
export const selectors = {
  /** net/rpc itself, one request after another. */
  rpc: 0,
  raft: 1,
  /** TLS, and inside it another selector. */
  tls: 3,
  /** yamux; every stream carries net/rpc. */
  multiplex: 4,
  /** One snapshot, saved or restored. */
  snapshot: 5,
  /** Reserved for an edition that we are not. */
  gossip: 6,
  /** TLS without a certificate of the client, and inside it net/rpc with the few methods that hand out certificates. */
  insecure: 7,
  /** gRPC, by which agents from 1.10 on watch services unless `use_streaming_backend` is false. Not served. */
  grpc: 8,
} as const;

export type Selector = (typeof selectors)[keyof typeof selectors];

/** What a connection can carry once TLS is out of the way. */
export type Carried = 'rpc' | 'raft' | 'multiplex' | 'snapshot';

/** The same by ALPN. */
export const alpnCarried: Readonly<Record<string, Carried>> = {
  'consul/rpc-single': 'rpc',
  'consul/raft': 'raft',
  'consul/rpc-multi': 'multiplex',
  'consul/rpc-snapshot': 'snapshot',
};

/** A first byte above the selectors may begin a TLS handshake. 9 is raft, forwarded by an edition that we are not. */
export const selectorMax = 9;
