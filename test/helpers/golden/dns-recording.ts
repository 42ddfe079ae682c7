// These types describe the fields of a DNS recording that the tests read.
export interface DnsStep {
  readonly path?: string;
  readonly body?: unknown;
  readonly sleep?: number;
}

export interface DnsCase {
  readonly id: string;
  readonly query: { readonly name?: string; readonly proto?: string };
  readonly before?: readonly DnsStep[];
  /** Describes how and why Portolan's response intentionally differs from the recording. */
  readonly ours?: { readonly about: string };
  readonly expect: { readonly noResponse?: boolean; readonly rcode?: string; readonly firstAnswerVaries?: boolean };
}

export interface DnsRecording {
  readonly name: string;
  readonly agent: {
    readonly node: string;
    readonly config?: Readonly<Record<string, unknown>>;
    readonly acl?: unknown;
  };
  readonly recursors?: Readonly<Record<string, { readonly answers: unknown }>>;
  readonly peers?: readonly unknown[];
  readonly setup: readonly DnsStep[];
  readonly cases: readonly DnsCase[];
}
