/**
 * Converts between individual intentions and the `service-intentions` config entry. Newer Consul versions use that
 * entry to define all intentions for one destination. Portolan stores individual intentions instead, because Consul 1.8
 * servers cannot read the entry.
 */
import { sortSliced } from '../lib/index.ts';
import { storedFieldProblem } from './field-limits.ts';
import {
  defaultNamespace,
  type Intention,
  type IntentionEnds,
  intentionPrecedence,
  intentionProblems,
  type IntentionRequest,
  wildcard,
} from './intention.ts';

export const serviceIntentionsKind = 'service-intentions';

type Meta = Readonly<Record<string, string>>;

interface IntentionSource {
  readonly Name?: string;
  readonly Action?: string;
  /**
   * HTTP rules that replace `Action` and match on path, header and method. They are not supported, so validation
   * rejects them.
   */
  readonly Permissions?: unknown;
  readonly Type?: string;
  readonly Description?: string;
  /** Metadata of this intention that the entry's other intentions do not share. */
  readonly LegacyMeta?: Meta;
}

export interface ServiceIntentions {
  readonly Kind: typeof serviceIntentionsKind;
  /** The destination, or `*`. */
  readonly Name: string;
  /** The metadata that all intentions of this entry share. */
  readonly Meta?: Meta;
  readonly Sources?: readonly IntentionSource[];
}

type DesiredIntention = IntentionEnds &
  Pick<Intention, 'SourceType' | 'Action' | 'Description'> & { readonly Meta: Meta };

/** Returns the entry's validation error, or null if it is valid. */
export function serviceIntentionsProblem(entry: ServiceIntentions): string | null {
  const { Name, Sources = [] } = entry;
  if (Name === '') return 'Name is required';
  const seen = new Set<string>();
  for (const [i, source] of Sources.entries()) {
    const path = `Sources[${i}]`;
    if (!source.Name) return `${path}.Name is required`;
    if (source.Permissions) {
      return `${path}.Permissions: rules that match on path, header or method are not supported; set Action instead`;
    }
    const name = source.Name.toLowerCase();
    if (seen.has(name)) return `${path} defines ${JSON.stringify(source.Name)} more than once`;
    seen.add(name);
  }
  // The name and the metadata are copied to every source, so oversized ones must fail before the sources are converted.
  const tooLong = Sources.length === 0 ? null : storedFieldProblem({ Name });
  if (tooLong !== null) return tooLong;
  for (const [i, source] of Sources.entries()) {
    const isMetaValidated = i > 0 && source.LegacyMeta === undefined && Sources[i - 1]!.LegacyMeta === undefined;
    const intention = intentionOf(isMetaValidated ? { Name } : entry, source);
    const [problem] = intentionProblems(intention);
    if (problem !== undefined) return `Sources[${i}]: ${problem}`;
  }
  return null;
}

/** Converts an entry to its intentions. */
export function intentionsOf(entry: ServiceIntentions): readonly DesiredIntention[] {
  return (entry.Sources ?? []).map((source) => intentionOf(entry, source));
}

function intentionOf(
  { Name, Meta = {} }: Pick<ServiceIntentions, 'Name' | 'Meta'>,
  source: IntentionSource,
): DesiredIntention {
  return {
    SourceNS: defaultNamespace,
    SourceName: source.Name ?? '',
    DestinationNS: defaultNamespace,
    DestinationName: Name,
    SourceType: source.Type || 'consul',
    Action: source.Action ?? '',
    Description: source.Description ?? '',
    Meta: source.LegacyMeta === undefined ? Meta : { ...Meta, ...source.LegacyMeta },
  };
}

/**
 * Returns the intentions of the config entry for the destination `name`. Intentions that use a non-default namespace
 * are excluded.
 */
export function intentionsTo(name: string, all: readonly Intention[]): readonly Intention[] {
  const lowerCaseName = name.toLowerCase();
  return all.filter((one) => hasEntry(one) && one.DestinationName.toLowerCase() === lowerCaseName);
}

function hasEntry({ SourceNS, DestinationNS }: IntentionEnds): boolean {
  return SourceNS === defaultNamespace && DestinationNS === defaultNamespace;
}

/** Groups intentions by destination, in time slices. The groups are sorted by name. */
export function* groupIntentionsSliced(all: readonly Intention[]): Generator<void, readonly (readonly Intention[])[]> {
  const groups = new Map<string, Intention[]>();
  for (const one of all) {
    yield;
    if (!hasEntry(one)) continue;
    const name = one.DestinationName.toLowerCase();
    const group = groups.get(name);
    if (group === undefined) groups.set(name, [one]);
    else group.push(one);
  }
  const names = yield* sortSliced([...groups.keys()], (a, b) => (a < b ? -1 : 1));
  return names.map((name) => groups.get(name)!);
}

/** Renders the intentions for one destination as a config entry. */
export function serviceIntentionsView(intentions: readonly Intention[]): Readonly<Record<string, unknown>> {
  const [first] = intentions;
  const shared = intentions.every(({ Meta }) => sameMeta(Meta, first?.Meta ?? null));
  const metaView = (name: string, meta: Intention['Meta'] | undefined): object =>
    Object.keys(meta ?? {}).length === 0 ? {} : { [name]: new Map(Object.entries(meta ?? {})) };
  return {
    Kind: serviceIntentionsKind,
    Name: first?.DestinationName,
    Sources: inWrittenOrder(intentions).map((one) => ({
      Name: one.SourceName,
      Action: one.Action,
      Precedence: intentionPrecedence(one),
      Type: one.SourceType,
      ...(one.Description === '' ? {} : { Description: one.Description }),
      ...(shared ? {} : metaView('LegacyMeta', one.Meta)),
    })),
    ...(shared ? metaView('Meta', first?.Meta) : {}),
    CreateIndex: intentions.reduce((lowest, { CreateIndex }) => Math.min(lowest, CreateIndex), Infinity),
    ModifyIndex: intentions.reduce((highest, { ModifyIndex }) => Math.max(highest, ModifyIndex), 0),
  };
}

/**
 * Sorts intentions into the order that their sources had when the config entry was written. Clients such as Terraform
 * compare the list that they read with the one that they wrote. The wildcard source comes last, as in Consul.
 */
function inWrittenOrder(intentions: readonly Intention[]): readonly Intention[] {
  return intentions.toSorted(
    (a, b) => intentionPrecedence(b) - intentionPrecedence(a) || a.ModifyIndex - b.ModifyIndex,
  );
}

function sameMeta(a: Intention['Meta'], b: Intention['Meta']): boolean {
  const [pairs, others] = [Object.entries(a ?? {}), new Map(Object.entries(b ?? {}))];
  return pairs.length === others.size && pairs.every(([key, value]) => others.get(key) === value);
}

type Change = Pick<IntentionRequest, 'Op' | 'Intention'>;

/**
 * Returns the writes that turn a destination's current intentions into the desired ones. The writes are applied one at
 * a time. After each write, every source must have either its old or its new permission, which requires this order:
 * 1. Write the intentions for named sources.
 * 2. Change the wildcard intention.
 * 3. Delete obsolete intentions for named sources.
 * An unchanged intention is rewritten if that is needed to keep its position, because {@link inWrittenOrder} sorts by
 * modify index.
 */
export function intentionChanges(
  current: readonly Intention[],
  desired: readonly DesiredIntention[],
): readonly Change[] {
  const before = new Map(current.map((one) => [one.SourceName.toLowerCase(), one]));
  const keptSources = new Set(desired.map(({ SourceName }) => SourceName.toLowerCase()));
  const exact: Change[] = [];
  const wildcardChanges: Change[] = [];
  let lastIndex = 0;
  for (const one of desired) {
    const old = before.get(one.SourceName.toLowerCase());
    const isWildcard = one.SourceName === wildcard;
    const isKept = old !== undefined && isUnchanged(old, one) && (isWildcard || old.ModifyIndex > lastIndex);
    if (!isWildcard) lastIndex = isKept ? old.ModifyIndex : Infinity;
    if (isKept) continue;
    const change: Change =
      old === undefined
        ? { Op: 'create', Intention: one }
        : { Op: 'update', Intention: { ...one, ID: old.ID, SourceName: old.SourceName } };
    (isWildcard ? wildcardChanges : exact).push(change);
  }
  const deletions: Change[] = [];
  for (const { ID, SourceName } of current) {
    if (keptSources.has(SourceName.toLowerCase())) continue;
    (SourceName === wildcard ? wildcardChanges : deletions).push({ Op: 'delete', Intention: { ID } });
  }
  return [...exact, ...wildcardChanges, ...deletions];
}

function isUnchanged(old: Intention, desired: DesiredIntention): boolean {
  return old.Action === desired.Action && old.Description === desired.Description && sameMeta(old.Meta, desired.Meta);
}
