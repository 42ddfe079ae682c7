/** The options and metadata that all reads share. Durations are in nanoseconds, as on the wire. */
import { anonymousTokenSecret } from './acl.ts';

export interface QueryOptions {
  readonly Token?: string;
  /** If this is above 0, the query blocks until the result's index exceeds it. */
  readonly MinQueryIndex?: number;
  /** The maximum wait time of a blocking query, in ns. 0 selects the server's default. */
  readonly MaxQueryTime?: number;
  readonly AllowStale?: boolean;
  readonly RequireConsistent?: boolean;
  readonly Filter?: string;
  /** This field and the following ones control caching and retries in the calling agent. Servers ignore them. */
  readonly UseCache?: boolean;
  /** The maximum staleness of a result, in ns. A staler result is requested again from the leader. 0 means no limit. */
  readonly MaxStaleDuration?: number;
  /** The maximum age of a cached result, in ns. */
  readonly MaxAge?: number;
  readonly MustRevalidate?: boolean;
  /** The maximum age of a cached result if the servers cannot be reached, in ns. */
  readonly StaleIfError?: number;
}

export interface QueryMeta {
  /** The Raft index of the result. It is never 0 in a response to a client. */
  readonly Index: number;
  /** The time since the responding server's last contact with the leader, in ns. */
  readonly LastContact: number;
  readonly KnownLeader: boolean;
  /**
   * Whether ACLs removed records from the result. Consul 1.8 never sets this flag, and it is never set for anonymous
   * requests.
   */
  readonly ResultsFilteredByACLs?: boolean;
}

/** Marks a result that a client agent has built without the servers. The absence of a record from it proves nothing. */
export interface PartialResult {
  readonly isPartial?: boolean;
}

/** Returns whether a request with this token is anonymous. */
export function isAnonymousToken(secret: string): boolean {
  return secret === '' || secret === anonymousTokenSecret;
}

/** Where a client is, for sorting by network distance. */
export interface QuerySource {
  readonly Datacenter: string;
  readonly Segment?: string;
  readonly Node: string;
  readonly Ip?: string;
}

export interface DCRequest extends QueryOptions {
  readonly Datacenter: string;
}

export interface DCSpecificRequest extends DCRequest {
  readonly NodeMetaFilters?: Readonly<Record<string, string>> | null;
  readonly Source?: QuerySource;
}

export interface NodeSpecificRequest extends DCRequest {
  readonly Node: string;
}

/**
 * The health filters for `Health.ServiceNodes`. Consul 1.19+ agents rely on the server to filter. Requests without a
 * filter, such as those of older agents, return all instances.
 */
export const healthFilterTypes = { all: 0, notCritical: 1, passing: 2 } as const;

export interface ServiceSpecificRequest extends DCSpecificRequest {
  readonly ServiceName: string;
  readonly ServiceTags?: readonly string[];
  readonly ServiceAddress?: string;
  readonly TagFilter?: boolean;
  readonly Connect?: boolean;
  readonly Ingress?: boolean;
  /** See {@link healthFilterTypes}. */
  readonly HealthFilterType?: number;
}

export interface ChecksInStateRequest extends DCSpecificRequest {
  readonly State: string;
}

export interface WriteRequest {
  readonly Datacenter: string;
  readonly Token?: string;
}
