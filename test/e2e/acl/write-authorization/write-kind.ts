/** The interface between the test and the generators of writes. */
import type { Choices } from './choices.ts';
import type { Client } from './client.ts';
import type { Fixtures } from './fixtures.ts';
import type { Grants } from './policies.ts';

export interface Caller {
  readonly secret: string;
  readonly grants: Grants;
  /** The text that describes the caller in a failure message. */
  readonly rules: string;
}

export interface Write {
  /** The text that follows the route's pattern in the URL, including the query string. */
  readonly suffix?: string;
  readonly body?: unknown;
  /** Replaces the random caller, for a route that is authorized by a credential instead of a policy. */
  readonly caller?: Caller;
}

export interface WriteContext {
  readonly client: Client;
  readonly fixtures: Fixtures;
  readonly caller: Caller;
}

export interface WriteKind {
  /** The method and the pattern from the route table, such as `PUT /v1/kv/`. */
  readonly route: string;
  /** Distinguishes the kinds that share a route. */
  readonly variant?: string;
  /** The relative frequency of the kind, as an integer. The default is 1. */
  readonly weight?: number;
  readonly generate: (c: Choices, context: WriteContext) => Write | Promise<Write>;
  /** Waits until the write has been applied, for a route that responds earlier. */
  readonly settle?: (client: Client) => Promise<void>;
}
