/**
 * An intention allows or denies mesh traffic from a source service to a destination service. The most specific matching
 * intention wins.
 */
import type { RaftIndex } from './catalog.ts';
import type { DCRequest, DCSpecificRequest, QueryMeta, WriteRequest } from './query-options.ts';

/** Matches every name or namespace. */
export const wildcard = '*';
/** The only namespace that Portolan supports. */
export const defaultNamespace = 'default';

export interface Intention extends RaftIndex {
  /** A UUID that the leader generates. */
  readonly ID: string;
  readonly Description: string;
  readonly SourceNS: string;
  readonly SourceName: string;
  readonly DestinationNS: string;
  readonly DestinationName: string;
  /** Always `consul`. */
  readonly SourceType: string;
  readonly Action: string;
  /** `DefaultAddr` and `DefaultPort` are no longer used, but they are still part of the wire format. */
  readonly DefaultAddr: string;
  readonly DefaultPort: number;
  readonly Meta: Readonly<Record<string, string>> | null;
  /** See {@link intentionPrecedence}. */
  readonly Precedence: number;
  /** The creation time, in RFC 3339 format. */
  readonly CreatedAt: string;
  readonly UpdatedAt: string;
  /** The BLAKE2b-256 hash of the intention's contents. */
  readonly Hash: Uint8Array;
}

export interface IntentionRequest extends WriteRequest {
  readonly Op: 'create' | 'update' | 'delete';
  /** Omitted fields have their zero value. `delete` uses only the ID. */
  readonly Intention: Partial<Intention>;
}

export interface IntentionMatchEntry {
  readonly Namespace: string;
  readonly Name: string;
}

export interface IntentionQueryRequest extends DCRequest {
  readonly IntentionID?: string;
  readonly Match?: {
    readonly Type: 'source' | 'destination';
    readonly Entries: readonly IntentionMatchEntry[];
  } | null;
  readonly Check?: {
    readonly SourceNS: string;
    readonly SourceName: string;
    readonly DestinationNS: string;
    readonly DestinationName: string;
    readonly SourceType: string;
  } | null;
}

type IndexedIntentions = QueryMeta & { readonly Intentions: readonly Intention[] };

export interface IntentionCalls {
  /** Returns the ID of a new intention, or "" for other operations. */
  'Intention.Apply': { request: IntentionRequest; reply: string };
  'Intention.Get': { request: IntentionQueryRequest; reply: IndexedIntentions };
  'Intention.List': { request: DCSpecificRequest; reply: IndexedIntentions };
  /** Returns one list per request entry with the most specific intention first, or null if nothing matches. */
  'Intention.Match': {
    request: IntentionQueryRequest;
    reply: QueryMeta & { readonly Matches: readonly (readonly Intention[] | null)[] };
  };
  'Intention.Check': { request: IntentionQueryRequest; reply: { readonly Allowed: boolean } };
}

export type IntentionEnds = Pick<Intention, 'SourceNS' | 'SourceName' | 'DestinationNS' | 'DestinationName'>;

/** Returns how many of the two values are not wildcards (0 to 2). A wildcard namespace implies a wildcard name. */
function exactness(namespace: string, name: string): number {
  if (namespace === wildcard) return 0;
  return name === wildcard ? 1 : 2;
}

/** Returns 1 to 9, where higher is more specific. The destination takes priority over the source. */
export function intentionPrecedence(ends: IntentionEnds): number {
  const destination = 3 * (exactness(ends.DestinationNS, ends.DestinationName) + 1);
  return destination - (2 - exactness(ends.SourceNS, ends.SourceName));
}

/**
 * A sort key starts with this number minus the precedence, so that the highest precedence sorts first. The difference
 * always has six digits, so it sorts correctly as a string.
 */
const precedenceBound = 500_000;

/** Returns the sort key for listing and evaluating intentions: most specific first, then by source and destination. */
export function intentionOrderKey({
  Precedence,
  SourceNS,
  SourceName,
  DestinationNS,
  DestinationName,
  ID,
}: Intention): string {
  return [precedenceBound - Precedence, SourceNS, SourceName, DestinationNS, DestinationName, ID].join('\0');
}

/**
 * Returns a lookup key for the pair of source and destination. The key is case-insensitive, like all names in the state
 * store.
 */
export function intentionEndsKey({ SourceNS, SourceName, DestinationNS, DestinationName }: IntentionEnds): string {
  return JSON.stringify([SourceNS, SourceName, DestinationNS, DestinationName].map((name) => name.toLowerCase()));
}

/**
 * Returns a predicate that matches intentions with the same source and destination as `ends`, ignoring case. It is
 * equivalent to comparing {@link intentionEndsKey} values, but does not build the keys.
 */
export function intentionEndsMatcher(ends: IntentionEnds): (other: IntentionEnds) => boolean {
  const fields = ['SourceNS', 'SourceName', 'DestinationNS', 'DestinationName'] as const;
  const names = fields.map((field) => ends[field].toLowerCase());
  return (other) => fields.every((field, i) => other[field].toLowerCase() === names[i]);
}

/** Returns whether the intention applies to this source. */
export function intentionCoversSource(intention: Intention, namespace: string, name: string): boolean {
  return (
    intention.SourceType === 'consul' &&
    (intention.SourceNS === wildcard || intention.SourceNS === namespace) &&
    (intention.SourceName === wildcard || intention.SourceName === name)
  );
}

/** Formats an intention for display: `ALLOW default/web => default/db (ID: …, Precedence: 9)`. */
export function intentionText(intention: Intention): string {
  const { SourceNS, SourceName, DestinationNS, DestinationName, ID, Precedence } = intention;
  const ends = `${SourceNS}/${SourceName} => ${DestinationNS}/${DestinationName}`;
  return `${intention.Action.toUpperCase()} ${ends} (ID: ${ID}, Precedence: ${Precedence})`;
}

/** The maximum size of the description and of each Meta value, in bytes. */
const textBytesMax = 512;
const metaPairsMax = 64;
const metaKeyBytesMax = 128;

/** Returns the intention's validation errors in Consul's wording, or an empty list if it is valid. */
export function intentionProblems(
  intention: IntentionEnds & Pick<Intention, 'Description' | 'Meta' | 'Action' | 'SourceType'>,
): string[] {
  const problems: string[] = [];
  for (const field of ['SourceNS', 'SourceName', 'DestinationNS', 'DestinationName'] as const) {
    if (intention[field] === '') problems.push(`${field} must be set`);
  }
  for (const end of ['Source', 'Destination'] as const) {
    const namespace = intention[`${end}NS`];
    const name = intention[`${end}Name`];
    const partial = (text: string): boolean => text !== wildcard && text.includes(wildcard);
    if (partial(namespace)) problems.push(`${end}NS: wildcard character '*' cannot be used with partial values`);
    if (partial(name)) problems.push(`${end}Name: wildcard character '*' cannot be used with partial values`);
    if (name !== wildcard && namespace === wildcard) {
      problems.push(`${end}Name: exact value cannot follow wildcard namespace`);
    }
  }
  if (Buffer.byteLength(intention.Description) > textBytesMax) {
    problems.push(`Description exceeds maximum length ${textBytesMax}`);
  }
  const pairs = Object.entries(intention.Meta ?? {});
  if (pairs.length > metaPairsMax) problems.push(`Meta exceeds maximum element count ${metaPairsMax}`);
  for (const [key, value] of pairs) {
    if (Buffer.byteLength(key) > metaKeyBytesMax) {
      problems.push(`Meta key ${JSON.stringify(key)} exceeds maximum length ${metaKeyBytesMax}`);
    }
    if (Buffer.byteLength(value) > textBytesMax) {
      problems.push(`Meta value for key ${JSON.stringify(key)} exceeds maximum length ${textBytesMax}`);
    }
  }
  if (intention.Action !== 'allow' && intention.Action !== 'deny') {
    problems.push("Action must be set to 'allow' or 'deny'");
  }
  if (intention.SourceType !== 'consul') problems.push("SourceType must be set to 'consul'");
  return problems;
}
