/** The first byte of a connection to port 8300 selects its protocol. With native TLS, ALPN selects it instead. */
export const selectors = {
  /** Plain net/rpc with sequential requests. */
  rpc: 0,
  raft: 1,
  /** TLS, followed by another selector inside it. */
  tls: 3,
  /** A yamux session in which every stream carries net/rpc. */
  multiplex: 4,
  /** One snapshot, saved or restored. */
  snapshot: 5,
  /** Reserved for Consul Enterprise. */
  gossip: 6,
  /** TLS without a client certificate, carrying net/rpc with only the methods that issue certificates. */
  insecure: 7,
  /**
   * gRPC, which Consul 1.10 and later uses to watch services unless `use_streaming_backend` is false. It is not
   * supported.
   */
  grpc: 8,
} as const;

export type Selector = (typeof selectors)[keyof typeof selectors];

/** The protocols that a connection can carry after any TLS handshake. */
export type Protocol = 'rpc' | 'raft' | 'multiplex' | 'snapshot';

/** The protocol for each ALPN name. */
export const alpnProtocols: Readonly<Record<string, Protocol>> = {
  'consul/rpc-single': 'rpc',
  'consul/raft': 'raft',
  'consul/rpc-multi': 'multiplex',
  'consul/rpc-snapshot': 'snapshot',
};

/**
 * The highest selector byte. A first byte above it may start a TLS handshake. The value 9 is reserved for Raft
 * forwarding in Consul Enterprise.
 */
export const selectorMax = 9;
