/** Types for the mesh's certificate authority (CA) and the certificates that it issues. */
import type { RaftIndex } from './catalog.ts';
import type { DCSpecificRequest, QueryMeta, WriteRequest } from './query-options.ts';

export interface CARoot extends RaftIndex {
  /** Fingerprint of the certificate: hex pairs with colons. */
  readonly ID: string;
  readonly Name: string;
  readonly SerialNumber: number;
  /** The ID of the signing key, as hex pairs with colons. */
  readonly SigningKeyID: string;
  /** The cluster ID of the trust domain that this root signs certificates for. */
  readonly ExternalTrustDomain: string;
  /** The start of the certificate's validity, in RFC 3339 format. */
  readonly NotBefore: string;
  readonly NotAfter: string;
  /** The root certificate in PEM format. */
  readonly RootCert: string;
  readonly IntermediateCerts: readonly string[] | null;
  readonly Active: boolean;
  /**
   * The signing certificate in PEM format. The built-in CA provider sets neither this field nor `SigningKey`, because
   * it stores its key in the provider state.
   */
  readonly SigningCert?: string;
  readonly SigningKey?: string;
  /** The time at which the root stopped being active, in RFC 3339. */
  readonly RotatedOutAt?: string;
  readonly PrivateKeyType: string;
  readonly PrivateKeyBits: number;
}

export interface CAConfiguration extends RaftIndex {
  /** The cluster's UUID. The trust domain is `<ClusterID>.consul`. */
  readonly ClusterID: string;
  readonly Provider: string;
  readonly Config: Readonly<Record<string, unknown>> | null;
  readonly State: Readonly<Record<string, string>> | null;
  readonly ForceWithoutCrossSigning: boolean;
}

/** The built-in provider's stored state for one CA. */
export interface CAProviderState extends Partial<RaftIndex> {
  readonly ID: string;
  /** The CA's private key in PEM format. */
  readonly PrivateKey: string;
  readonly RootCert: string;
  /** Set only in a secondary datacenter. */
  readonly IntermediateCert?: string;
}

/** A CA configuration in a request. If ModifyIndex is set, it must match the stored one for the write to succeed. */
type RequestConfig = Omit<CAConfiguration, keyof RaftIndex> & Partial<RaftIndex>;

/** A Raft command that changes the CA's state. */
export type CARequest = WriteRequest & {
  /** If set, the roots are written only if the index of the roots table equals this value (check-and-set). */
  readonly Index?: number;
} & (
    | { readonly Op: 'set-config'; readonly Config: RequestConfig }
    | { readonly Op: 'set-roots'; readonly Roots: readonly Omit<CARoot, keyof RaftIndex>[] }
    | {
        readonly Op: 'set-roots-config';
        readonly Roots: readonly Omit<CARoot, keyof RaftIndex>[];
        readonly Config: RequestConfig;
      }
    | { readonly Op: 'set-provider-state' | 'delete-provider-state'; readonly ProviderState: CAProviderState }
    | { readonly Op: 'increment-provider-serial' }
  );

/** A Raft command that stores nothing. Its log index becomes the index of a new leaf certificate. */
export interface CALeafRequest extends WriteRequest {
  readonly Op: 'increment-index';
}

export interface IssuedCert extends RaftIndex {
  /** The serial number, as hex pairs with colons. */
  readonly SerialNumber: string;
  /** The certificate in PEM format. */
  readonly CertPEM: string;
  /** Set only if the agent generated the key. */
  readonly PrivateKeyPEM?: string;
  readonly Service: string;
  readonly ServiceURI: string;
  /** An agent certificate has the node name and `AgentURI` instead of the service fields. */
  readonly Agent?: string;
  readonly AgentURI?: string;
  /** The start of the certificate's validity, in RFC 3339 format. */
  readonly ValidAfter: string;
  readonly ValidBefore: string;
}

export interface CASignRequest extends WriteRequest {
  /** The certificate signing request in PEM format. */
  readonly CSR: string;
}

export interface ConnectCaCalls {
  'ConnectCA.Roots': {
    request: DCSpecificRequest;
    reply: QueryMeta & {
      readonly ActiveRootID: string;
      readonly TrustDomain: string;
      readonly Roots: readonly CARoot[];
    };
  };
  'ConnectCA.ConfigurationGet': { request: DCSpecificRequest; reply: CAConfiguration };
  'ConnectCA.ConfigurationSet': {
    request: WriteRequest & { readonly Config: Omit<CAConfiguration, keyof RaftIndex | 'ClusterID'> };
    reply: null;
  };
  'ConnectCA.Sign': { request: CASignRequest; reply: IssuedCert };
}
