/**
 * Where the registrator keeps what it registers: the agent in the same process, or a foreign Consul agent over HTTP.
 * Reads give what the backend really holds, so that reconciliation compares and never assumes.
 */
import type { CheckStatus, ServiceDefinition } from '../model/index.ts';

/** A service as the backend holds it, reduced to what can be compared with a desired definition. */
export interface HeldService {
  readonly id: string;
  readonly name: string;
  readonly address: string;
  readonly port: number;
  /** The IPv6 address that is given out besides an IPv4 one; undefined also where the backend does not tell. */
  readonly besides?: string | undefined;
  readonly tags: readonly string[];
  readonly meta: Readonly<Record<string, string>>;
  /** Whether a configuration file defines it; undefined where the backend does not tell. */
  readonly isFromFile?: boolean;
  /** Checks of the service that exist in the backend: id → current status and output. */
  readonly checks: ReadonlyMap<string, { readonly status: string; readonly output: string; readonly type: string }>;
}

/** Who holds a service ID and some check IDs at this moment. */
export interface Holders {
  readonly service: HeldService | undefined;
  /** Check ID → ID of its service, "" for a check of the node. IDs that are free are missing. */
  readonly checks: ReadonlyMap<string, string>;
}

/** The checks that a service has now and that its new definition lacks. */
export interface OtherChecks {
  /** Checks that a file or the API has added. */
  readonly keep: readonly string[];
  /** Checks from an earlier definition. */
  readonly remove: readonly string[];
}

/**
 * A rejection whose error has a numeric `statusCode` means that the backend answered and refused this one request; any
 * other means that it could not be reached, and everything waits until `list` succeeds again.
 */
export interface RegistrationBackend {
  /** Name for messages: `this agent`, `http://10.0.0.1:8500`. */
  readonly name: string;
  /** All services of the agent, ours and others. Rejects when the backend cannot be reached. */
  list(signal?: AbortSignal): Promise<ReadonlyMap<string, HeldService>>;
  /** Reads one service and the owners of some checks. It is called before every write, so it must be cheap. */
  holders(serviceId: string, checkIds: readonly string[], signal?: AbortSignal): Promise<Holders>;
  /**
   * Creates or replaces a service with exactly these checks and those in `others.keep`; checks with the same ID keep
   * their status.
   */
  register(definition: ServiceDefinition, signal?: AbortSignal, others?: OtherChecks): Promise<void>;
  deregister(serviceId: string, signal?: AbortSignal): Promise<void>;
  /** Sets the status of a check we feed (TTL-type: HEALTHCHECK mirror, exit notes). */
  setCheckStatus(checkId: string, status: CheckStatus, output: string, signal?: AbortSignal): Promise<void>;
}
