/**
 * Records as the API shows them: which fields are left out when empty, where null becomes [], and in which order they
 * stand. Records are immutable, so the text of each, and of whole lists of them, is made once and kept beside it: an
 * unchanged answer costs one write.
 */
import { encodeGoJson, encodeGoJsonString, formatGoDuration } from '../../codec/index.ts';
import { byteStringToUtf8, inOnePiece, numberOfName, WideWeakMap } from '../../lib/index.ts';
import {
  type CheckServiceNode,
  type ConnectProxyConfig,
  type DirEntry,
  type ExposeConfig,
  type HealthCheck,
  type HealthCheckDefinition,
  type Member,
  type Node,
  type NodeInfo,
  type NodeService,
  type ServiceConnect,
  type ServiceNode,
  type Upstream,
  type Weights,
  shownEmptyCheckDefinition,
} from '../../model/index.ts';
import type { AgentSelf } from '../agent-door.ts';
import type { Body, WithLayout } from '../answer.ts';
import { type BodyPlan, joinPieces, joinPiecesFor } from './sliced-body.ts';

/** Turns a record into the object whose fields are written, in order; undefined fields are left out. */
type View<T> = (record: T) => Readonly<Record<string, unknown>>;

const weightsDefault: Weights = { Passing: 1, Warning: 1 };

function nonEmpty<T extends string | number | boolean>(value: T | undefined): T | undefined {
  return value === undefined || value === '' || value === 0 || value === false ? undefined : value;
}

function nonEmptyMap<T extends object>(value: T | null | undefined): T | undefined {
  return value == null || Object.keys(value).length === 0 ? undefined : value;
}

/** Maps are written with their keys in order. */
function sorted<T>(value: Readonly<Record<string, T>> | null): ReadonlyMap<string, T> | null {
  return value === null ? null : new Map(Object.entries(value));
}

export const memberView: View<Member> = (member) => ({ ...member, Tags: sorted(member.Tags) });

export const nodeView: View<Node> = (node) => ({
  ID: node.ID,
  Node: node.Node,
  Address: node.Address,
  Datacenter: node.Datacenter,
  TaggedAddresses: sorted(node.TaggedAddresses),
  Meta: sorted(node.Meta),
  CreateIndex: node.CreateIndex,
  ModifyIndex: node.ModifyIndex,
});

export const serviceView: View<NodeService> = (service) => ({
  Kind: nonEmpty(service.Kind),
  ID: service.ID,
  Service: service.Service,
  Tags: service.Tags ?? [],
  Address: service.Address,
  TaggedAddresses: sorted(nonEmptyMap(service.TaggedAddresses) ?? null) ?? undefined,
  Meta: sorted(service.Meta),
  Port: service.Port,
  SocketPath: nonEmpty(service.SocketPath),
  Locality: service.Locality ?? undefined,
  Weights: service.Weights ?? weightsDefault,
  EnableTagOverride: service.EnableTagOverride,
  Proxy: proxyView(service.Proxy),
  Connect: connectView(service.Connect),
  CreateIndex: service.CreateIndex,
  ModifyIndex: service.ModifyIndex,
});

/** `agent/services` and `agent/service/:id`: no indexes, proxies and native ones only say so where they are. */
export function agentServiceView(service: NodeService, contentHash?: string): Readonly<Record<string, unknown>> {
  return {
    Kind: nonEmpty(service.Kind),
    ID: service.ID,
    Service: service.Service,
    Tags: service.Tags ?? [],
    Meta: sorted(service.Meta ?? {}),
    Port: service.Port,
    Address: service.Address,
    SocketPath: nonEmpty(service.SocketPath),
    Locality: service.Locality ?? undefined,
    TaggedAddresses: sorted(nonEmptyMap(service.TaggedAddresses) ?? null) ?? undefined,
    Weights: service.Weights ?? weightsDefault,
    EnableTagOverride: service.EnableTagOverride,
    ContentHash: contentHash,
    Proxy: kindsWithProxy.includes(service.Kind) ? proxyView(service.Proxy, { terse: true }) : undefined,
    Connect: service.Connect.Native === true ? { Native: true } : undefined,
  };
}

/** Other kinds are taken as they are, and are nothing to the agent. */
const kindsWithProxy: readonly string[] = ['connect-proxy', 'mesh-gateway', 'terminating-gateway', 'ingress-gateway'];

function proxyView(proxy: ConnectProxyConfig, { terse } = { terse: false }): unknown {
  return {
    DestinationServiceName: nonEmpty(proxy.DestinationServiceName),
    DestinationServiceID: nonEmpty(proxy.DestinationServiceID),
    LocalServiceAddress: nonEmpty(proxy.LocalServiceAddress),
    LocalServicePort: nonEmpty(proxy.LocalServicePort),
    Config: nonEmptyMap(proxy.Config),
    Upstreams:
      proxy.Upstreams == null || proxy.Upstreams.length === 0
        ? undefined
        : proxy.Upstreams.map((upstream) => upstreamView(upstream, terse)),
    MeshGateway: { Mode: nonEmpty(proxy.MeshGateway.Mode) },
    Expose: exposeView(proxy.Expose),
  };
}

function upstreamView(upstream: Upstream, terse: boolean): unknown {
  return {
    DestinationType: terse ? nonEmpty(upstream.DestinationType) : upstream.DestinationType,
    DestinationNamespace: nonEmpty(upstream.DestinationNamespace),
    DestinationName: upstream.DestinationName,
    Datacenter: terse ? nonEmpty(upstream.Datacenter) : upstream.Datacenter,
    LocalBindAddress: nonEmpty(upstream.LocalBindAddress),
    LocalBindPort: upstream.LocalBindPort,
    Config: terse ? nonEmptyMap(upstream.Config) : upstream.Config,
    MeshGateway: { Mode: nonEmpty(upstream.MeshGateway.Mode) },
  };
}

function exposeView(expose: ExposeConfig): unknown {
  return {
    Checks: nonEmpty(expose.Checks),
    Paths:
      expose.Paths === undefined || expose.Paths.length === 0
        ? undefined
        : expose.Paths.map((path) => ({
            ListenerPort: nonEmpty(path.ListenerPort),
            Path: nonEmpty(path.Path),
            LocalPathPort: nonEmpty(path.LocalPathPort),
            Protocol: nonEmpty(path.Protocol),
            ParsedFromCheck: path.ParsedFromCheck,
          })),
  };
}

function connectView(connect: ServiceConnect): unknown {
  return { Native: nonEmpty(connect.Native) };
}

export const serviceNodeView: View<ServiceNode> = (row) => ({
  ID: row.ID,
  Node: row.Node,
  Address: row.Address,
  Datacenter: row.Datacenter,
  TaggedAddresses: sorted(row.TaggedAddresses),
  NodeMeta: sorted(row.NodeMeta),
  ServiceKind: row.ServiceKind,
  ServiceID: row.ServiceID,
  ServiceName: row.ServiceName,
  ServiceTags: row.ServiceTags ?? [],
  ServiceAddress: row.ServiceAddress,
  ServiceTaggedAddresses: sorted(nonEmptyMap(row.ServiceTaggedAddresses) ?? null) ?? undefined,
  ServiceWeights: row.ServiceWeights ?? weightsDefault,
  ServiceMeta: sorted(row.ServiceMeta ?? {}),
  ServicePort: row.ServicePort,
  ServiceSocketPath: nonEmpty(row.ServiceSocketPath),
  ServiceLocality: row.ServiceLocality ?? undefined,
  ServiceEnableTagOverride: row.ServiceEnableTagOverride,
  ServiceProxy: proxyView(row.ServiceProxy),
  ServiceConnect: connectView(row.ServiceConnect),
  CreateIndex: row.CreateIndex,
  ModifyIndex: row.ModifyIndex,
});

export const checkView: View<HealthCheck> = (check) => ({
  Node: check.Node,
  CheckID: check.CheckID,
  Name: check.Name,
  Status: check.Status,
  Notes: check.Notes,
  Output: check.Output,
  ServiceID: check.ServiceID,
  ServiceName: check.ServiceName,
  ServiceTags: check.ServiceTags ?? [],
  Type: check.Type,
  Definition: definitionView(check.Definition),
  CreateIndex: check.CreateIndex,
  ModifyIndex: check.ModifyIndex,
});

function definitionView(definition: HealthCheckDefinition): unknown {
  const duration = (nanoseconds: number | undefined): string | undefined =>
    nonEmpty(nanoseconds) === undefined ? undefined : formatGoDuration(nanoseconds!);
  return {
    Interval: duration(definition.Interval),
    OutputMaxSize: nonEmpty(definition.OutputMaxSize),
    Timeout: duration(definition.Timeout),
    DeregisterCriticalServiceAfter: duration(definition.DeregisterCriticalServiceAfter),
    HTTP: nonEmpty(definition.HTTP),
    TLSSkipVerify: nonEmpty(definition.TLSSkipVerify),
    Header: nonEmptyMap(definition.Header),
    Method: nonEmpty(definition.Method),
    Body: nonEmpty(definition.Body),
    TLSServerName: nonEmpty(definition.TLSServerName),
    DisableRedirects: nonEmpty(definition.DisableRedirects),
    TCP: nonEmpty(definition.TCP),
    TCPUseTLS: nonEmpty(definition.TCPUseTLS),
    UDP: nonEmpty(definition.UDP),
    H2PING: nonEmpty(definition.H2PING),
    H2PingUseTLS: nonEmpty(definition.H2PingUseTLS),
    OSService: nonEmpty(definition.OSService),
    ScriptArgs: nonEmptyMap(definition.ScriptArgs),
    DockerContainerID: nonEmpty(definition.DockerContainerID),
    Shell: nonEmpty(definition.Shell),
    GRPC: nonEmpty(definition.GRPC),
    GRPCUseTLS: nonEmpty(definition.GRPCUseTLS),
    AliasNode: nonEmpty(definition.AliasNode),
    AliasService: nonEmpty(definition.AliasService),
    TTL: nonEmpty(definition.TTL),
  };
}

/** A check in `agent/health/service`: the client library's form, with a definition that always has these fields. */
export const agentHealthCheckView: View<HealthCheck> = (check) => ({
  Node: check.Node,
  CheckID: check.CheckID,
  Name: check.Name,
  Status: check.Status,
  Notes: check.Notes,
  Output: check.Output,
  ServiceID: check.ServiceID,
  ServiceName: check.ServiceName,
  ServiceTags: check.ServiceTags === null || check.ServiceTags.length === 0 ? null : check.ServiceTags,
  Type: '',
  Definition: shownEmptyCheckDefinition,
  CreateIndex: check.CreateIndex,
  ModifyIndex: check.ModifyIndex,
});

export const checkServiceNodeView: View<CheckServiceNode> = (entry) => ({
  Node: nodeView(entry.Node),
  Service: serviceView(entry.Service),
  Checks: entry.Checks.map(checkView),
});

export const nodeInfoView: View<NodeInfo> = (node) => ({
  ID: node.ID,
  Node: node.Node,
  Address: node.Address,
  TaggedAddresses: sorted(node.TaggedAddresses),
  Meta: sorted(node.Meta),
  // Here null and [] stay what they are, as nowhere else.
  Services: node.Services.map((service) => ({ ...serviceView(service), Tags: service.Tags })),
  Checks: node.Checks.map((check) => ({ ...checkView(check), ServiceTags: check.ServiceTags })),
});

export const kvView: View<DirEntry> = (entry) => ({
  LockIndex: entry.LockIndex,
  Key: byteStringToUtf8(entry.Key),
  Flags: entry.Flags,
  Value: entry.Value === null || entry.Value.length === 0 ? null : entry.Value,
  Session: nonEmpty(entry.Session),
  CreateIndex: entry.CreateIndex,
  ModifyIndex: entry.ModifyIndex,
});

/**
 * Bodies made of values that never change, kept for as long as those live; so they need no bound. Of records the text of
 * each is kept too: a list of which one has changed costs that one and the joining (but see {@link keptOfListMax}).
 */
abstract class BodyEncoder<T extends object> {
  readonly #compact = new WeakMap<T, Body | Promise<Body>>();
  readonly #pretty = new WeakMap<T, Body | Promise<Body>>();

  protected abstract encode(value: T, plan: BodyPlan): Body | Promise<Body>;

  /**
   * `value` must never change afterwards.
   * @returns a promise while a long one is being made; all who ask meanwhile get the same.
   */
  body(value: T, plan: BodyPlan): Body | Promise<Body> {
    const bodies = plan.pretty ? this.#pretty : this.#compact;
    let body = bodies.get(value);
    if (body === undefined) {
      bodies.set(value, (body = this.encode(value, plan)));
      if (body instanceof Promise) {
        body.then(
          (made) => bodies.set(value, made),
          () => bodies.delete(value),
        );
      }
    }
    return body;
  }
}

type Pieces = Generator<string, undefined>;

/** Something long within a record, written one by one. */
type Long = (layout: WithLayout, depth: number) => Pieces;

interface TextsOptions<T> {
  /** See {@link WideWeakMap.get}; by default that of who wrote the record last. */
  readonly numberOf?: (record: T) => number;
  /** The fields of a record that is too long to be encoded at once, some of them {@link Long}; null for others. */
  readonly longView?: (record: T) => Readonly<Record<string, unknown>> | null;
  /**
   * Whether compact texts are kept, which is the default. Not for tiny records that may be made for one answer alone:
   * looking for hundreds of thousands of those that are gone holds up the collector of garbage.
   */
  readonly areKept?: boolean;
}

/**
 * Of so many records of a list texts are kept. V8 goes through all that is kept weakly while nothing else runs: with the
 * texts of 100,000 services each full collection held the event loop for 40 to 120 ms, and for 15 without them.
 */
const keptOfListMax = 10_000;

/** Texts of one kind of record. Compact ones are made once, unless that is not worth it. */
class Texts<T extends object> {
  readonly #view: (record: T) => unknown;
  readonly #longView: (record: T) => Readonly<Record<string, unknown>> | null;
  readonly #compact = new WideWeakMap<T, string>();
  readonly #areKept: boolean;
  readonly numberOf: (record: T) => number;

  constructor(
    view: (record: T) => unknown,
    { numberOf = writeOf, longView = () => null, areKept = true }: TextsOptions<T> = {},
  ) {
    this.#areKept = areKept;
    this.#view = view;
    this.#longView = longView;
    this.numberOf = numberOf;
  }

  /** @param number null for a record whose text is not to be kept. */
  *pieces(before: string, record: T, number: number | null, layout: WithLayout, depth: number): Pieces {
    const fields = this.#longView(record);
    if (fields !== null) {
      yield before;
      yield* fieldPieces(fields, layout, depth);
    } else yield this.#piece(before, record, number, layout, depth);
  }

  #piece(before: string, record: T, number: number | null, { pretty }: WithLayout, depth: number): string {
    if (pretty) return before + prettyAt(depth, this.#view(record));
    if (!this.#areKept || number === null) return before + encodeGoJson(this.#view(record));
    let text = this.#compact.get(record, number);
    if (text === undefined) {
      text = inOnePiece(encodeGoJson(this.#view(record)));
      this.#compact.set(record, number, text);
    }
    return before + text;
  }
}

const writeOf = ({ ModifyIndex = 0 }: { readonly ModifyIndex?: number }): number => ModifyIndex;

/** A value as it stands so many levels deep. Line feeds are only between values: those in strings are escaped. */
function prettyAt(depth: number, value: unknown): string {
  return encodeGoJson(value, { pretty: true })
    .slice(0, -1)
    .replaceAll('\n', `\n${indent.repeat(depth)}`);
}

const indent = '    ';

/** What stands before each element, and before the end of those that hold any. */
function gaps({ pretty }: WithLayout, depth: number): { readonly inner: string; readonly outer: string } {
  if (!pretty) return { inner: '', outer: '' };
  const outer = `\n${indent.repeat(depth)}`;
  return { inner: outer + indent, outer };
}

function* listPieces<T extends object>(list: Iterable<T>, texts: Texts<T>, layout: WithLayout, depth: number): Pieces {
  const { inner, outer } = gaps(layout, depth);
  let before = `[${inner}`;
  let count = 0;
  for (const record of list) {
    yield* texts.pieces(before, record, count++ < keptOfListMax ? texts.numberOf(record) : null, layout, depth + 1);
    before = `,${inner}`;
  }
  yield before.startsWith('[') ? '[]' : `${outer}]`;
}

function* mapPieces<T extends object>(
  records: NamedRecords<T>,
  texts: Texts<T>,
  layout: WithLayout,
  depth: number,
  keep: (record: T) => boolean = () => true,
): Pieces {
  const { inner, outer } = gaps(layout, depth);
  const colon = layout.pretty ? ': ' : ':';
  let before = `{${inner}`;
  let count = 0;
  for (const [name, record] of records) {
    if (keep(record)) {
      const text = before + encodeGoJsonString(name) + colon;
      yield* texts.pieces(text, record, count++ < keptOfListMax ? numberOfName(name) : null, layout, depth + 1);
      before = `,${inner}`;
    } else yield '';
  }
  yield before.startsWith('{') ? '{}' : `${outer}}`;
}

/** An object of which some fields are {@link Long}; at least one field is defined. */
function* fieldPieces(fields: Readonly<Record<string, unknown>>, layout: WithLayout, depth: number): Pieces {
  const { inner, outer } = gaps(layout, depth);
  const colon = layout.pretty ? ': ' : ':';
  let before = `{${inner}`;
  for (const [name, value] of Object.entries(fields)) {
    if (value === undefined) continue;
    const text = before + encodeGoJsonString(name) + colon;
    if (typeof value === 'function') {
      yield text;
      yield* (value as Long)(layout, depth + 1);
    } else yield text + (layout.pretty ? prettyAt(depth + 1, value) : encodeGoJson(value));
    before = `,${inner}`;
  }
  yield `${outer}}`;
}

function* withEnd(pieces: Pieces, { pretty }: WithLayout): Pieces {
  yield* pieces;
  if (pretty) yield '\n';
}

/** Lists of one kind of record. */
export class ListEncoder<T extends object> extends BodyEncoder<readonly T[]> {
  readonly #texts: Texts<T>;

  constructor(...views: ConstructorParameters<typeof Texts<T>>) {
    super();
    this.#texts = new Texts(...views);
  }

  protected encode(list: readonly T[], plan: BodyPlan): Body | Promise<Body> {
    return joinPieces(withEnd(listPieces(list, this.#texts, plan, 0), plan), plan.clock);
  }
}

/** Lists of texts. */
export class TextsEncoder<T extends string> extends BodyEncoder<readonly T[]> {
  readonly #textOf: (value: T) => string;

  constructor(textOf: (value: T) => string) {
    super();
    this.#textOf = textOf;
  }

  protected encode(list: readonly T[], plan: BodyPlan): Body | Promise<Body> {
    return joinPieces(withEnd(textPieces(list, this.#textOf, gaps(plan, 0)), plan), plan.clock);
  }
}

function* textPieces<T extends string>(
  list: readonly T[],
  textOf: (value: T) => string,
  { inner, outer }: ReturnType<typeof gaps>,
): Pieces {
  let before = `[${inner}`;
  for (const value of list) {
    yield before + encodeGoJsonString(textOf(value));
    before = `,${inner}`;
  }
  yield before.startsWith('[') ? '[]' : `${outer}]`;
}

/** Records by a name, in the order of the names. */
type NamedRecords<T> = Iterable<readonly [name: string, record: T]>;

/** One kind of record by its name, as an object. */
export class MapEncoder<T extends object> extends BodyEncoder<NamedRecords<T>> {
  readonly #texts: Texts<T>;

  constructor(...views: ConstructorParameters<typeof Texts<T>>) {
    super();
    this.#texts = new Texts(...views);
  }

  protected encode(records: NamedRecords<T>, plan: BodyPlan): Body | Promise<Body> {
    return joinPieces(withEnd(mapPieces(records, this.#texts, plan, 0), plan), plan.clock);
  }

  /** A body of those that `keep` takes, which is asked in the slices, too; not remembered. */
  bodyOf(records: NamedRecords<T>, plan: BodyPlan, keep: (record: T) => boolean): Body | Promise<Body> {
    return joinPiecesFor(plan, withEnd(mapPieces(records, this.#texts, plan, 0, keep), plan));
  }
}

const lines = new Texts<object>((line) => line, {
  numberOf: ({ Name, Node = '' }: { readonly Name?: string; readonly Node?: string }) => numberOfName(Name ?? Node),
});

/** An object of long lists, whose lines are shown as they are. */
export function listsBody(lists: Readonly<Record<string, readonly object[]>>, plan: BodyPlan): Body | Promise<Body> {
  const fields = Object.entries(lists).map(([name, list]): [string, Long] => [
    name,
    (inner, depth) => listPieces(list, lines, inner, depth),
  ]);
  return joinPieces(withEnd(fieldPieces(Object.fromEntries(fields), plan, 0), plan), plan.clock);
}

const definitions = new Texts<object>((definition) => definition, { areKept: false });

/** The agent about itself: thousands of definitions may stand in its configuration. */
export function agentSelfBody(self: AgentSelf, plan: BodyPlan): Body | Promise<Body> {
  const inPieces = ([name, value]: [string, unknown]): [string, unknown] => {
    if (name !== 'Services' && name !== 'Checks') return [name, value];
    const list: Long = (layout, depth) => listPieces(value as readonly object[], definitions, layout, depth);
    return [name, list];
  };
  const DebugConfig: Long = (layout, depth) =>
    fieldPieces(Object.fromEntries(Object.entries(self.DebugConfig).map(inPieces)), layout, depth);
  return joinPiecesFor(
    plan,
    withEnd(fieldPieces({ ...self, DebugConfig, Member: memberView(self.Member) }, plan, 0), plan),
  );
}

/** A line with more names is encoded one by one. */
const namesOfShortLine = 1000;

interface LineWithNames {
  readonly Name: string;
  readonly Nodes: readonly string[] | null;
}

/** Lines about services, with the names of all nodes that have them. */
export class ServiceLineEncoder extends ListEncoder<LineWithNames> {
  constructor() {
    super((line) => line, {
      numberOf: ({ Name }) => numberOfName(Name),
      longView: (line) => {
        const { Nodes } = line;
        if (Nodes === null || Nodes.length <= namesOfShortLine) return null;
        const names: Long = (layout, depth) => textPieces(Nodes, (name) => name, gaps(layout, depth));
        return { ...line, Nodes: names };
      },
    });
  }
}

const services = new Texts(serviceView);
/** In a dump of nodes null and [] stay what they are, as nowhere else. */
const dumpedServices = new Texts<NodeService>((service) => ({ ...serviceView(service), Tags: service.Tags }));
const dumpedChecks = new Texts<HealthCheck>((check) => ({ ...checkView(check), ServiceTags: check.ServiceTags }));

/** A node with more services and checks is encoded piece by piece, its parts being remembered, not the whole. */
const recordsOfShortNode = 50;

/** Nodes with everything on them. */
export class NodeDumpEncoder extends ListEncoder<NodeInfo> {
  constructor() {
    super(nodeInfoView, {
      numberOf: ({ Node }) => numberOfName(Node),
      longView: (node) => (node.Services.length + node.Checks.length <= recordsOfShortNode ? null : longNodeInfo(node)),
    });
  }
}

function longNodeInfo(node: NodeInfo): Readonly<Record<string, unknown>> {
  const Services: Long = (layout, depth) => listPieces(node.Services, dumpedServices, layout, depth);
  const Checks: Long = (layout, depth) => listPieces(node.Checks, dumpedChecks, layout, depth);
  return { ...nodeInfoView({ ...node, Services: [], Checks: [] }), Services, Checks };
}

/** One node with everything on it. */
export function nodeInfoBody(node: NodeInfo, plan: BodyPlan): Body | Promise<Body> {
  return joinPiecesFor(plan, withEnd(fieldPieces(longNodeInfo(node), plan, 0), plan));
}

/** A node and its services, by ID and in the order of those. */
export function nodeServicesBody(node: Node, byId: NamedRecords<NodeService>, plan: BodyPlan): Body | Promise<Body> {
  const Services: Long = (inner, depth) => mapPieces(byId, services, inner, depth);
  return joinPiecesFor(plan, withEnd(fieldPieces({ Node: nodeView(node), Services }, plan, 0), plan));
}

/** A node and the list of its services. */
export function nodeServiceListBody(
  node: Node | null,
  list: readonly NodeService[] | null,
  plan: BodyPlan,
): Body | Promise<Body> {
  const Services: Long | null = list === null ? null : (inner, depth) => listPieces(list, services, inner, depth);
  const fields = { Node: node === null ? null : nodeView(node), Services };
  return joinPiecesFor(plan, withEnd(fieldPieces(fields, plan, 0), plan));
}
