/** Encodes records that contain long lists, such as a node with its services or the agent with its definitions. */
import { numberOfName } from '../../lib/index.ts';
import type { HealthCheck, Node, NodeInfo, NodeService } from '../../model/index.ts';
import type { AgentSelf } from '../agent-api.ts';
import type { Body } from '../response.ts';
import { type BodyPlan, joinPieces, joinPiecesFor } from './chunked-body.ts';
import {
  fieldPieces,
  gaps,
  listPieces,
  type Long,
  mapPieces,
  type NamedRecords,
  textPieces,
  Texts,
  unkeptList,
  withEnd,
} from './chunks.ts';
import { ListEncoder } from './encoders.ts';
import { checkView, memberView, nodeInfoView, nodeView, serviceView } from './record-view.ts';

/** Builds an unshared body from an object in which some fields are {@link ChunkedField}. */
export function fieldsBody(fields: Readonly<Record<string, unknown>>, plan: BodyPlan): Body | Promise<Body> {
  return joinPiecesFor(plan, withEnd(fieldPieces(fields, plan, 0), plan));
}

const lines = new Texts<object>((line) => line, {
  numberOf: ({ Name, Node = '' }: { readonly Name?: string; readonly Node?: string }) => numberOfName(Name ?? Node),
});

/** Builds a body from an object of long lists, whose rows are encoded unchanged. */
export function listsBody(lists: Readonly<Record<string, readonly object[]>>, plan: BodyPlan): Body | Promise<Body> {
  const fields = Object.entries(lists).map(([name, list]): [string, Long] => [
    name,
    (inner, depth) => listPieces(list, lines, inner, depth),
  ]);
  return joinPieces(withEnd(fieldPieces(Object.fromEntries(fields), plan, 0), plan), plan.clock);
}

/** Builds the body of `/v1/agent/self`. The configuration can contain thousands of definitions. */
export function agentSelfBody(self: AgentSelf, plan: BodyPlan): Body | Promise<Body> {
  const inPieces = ([name, value]: [string, unknown]): [string, unknown] => {
    if (name !== 'Services' && name !== 'Checks') return [name, value];
    return [name, unkeptList(value as readonly object[], (definition) => definition)];
  };
  const DebugConfig: Long = (layout, depth) =>
    fieldPieces(Object.fromEntries(Object.entries(self.DebugConfig).map(inPieces)), layout, depth);
  return fieldsBody({ ...self, DebugConfig, Member: memberView(self.Member) }, plan);
}

/** A row with more node names than this is encoded one name at a time. */
const namesOfShortLine = 1000;

interface LineWithNames {
  readonly Name: string;
  readonly Nodes: readonly string[] | null;
}

/** Encodes service rows, each with the names of all nodes that run the service. */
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
/** Unlike other views, a node dump preserves the difference between null and []. */
const dumpedServices = new Texts<NodeService>((service) => ({ ...serviceView(service), Tags: service.Tags }));
const dumpedChecks = new Texts<HealthCheck>((check) => ({ ...checkView(check), ServiceTags: check.ServiceTags }));

/** A node with more services and checks than this is encoded in chunks, and its records are cached individually. */
const recordsOfShortNode = 50;

/** Encodes nodes with their services and checks. */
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

/** Encodes one node with its services and checks. */
export function nodeInfoBody(node: NodeInfo, plan: BodyPlan): Body | Promise<Body> {
  return fieldsBody(longNodeInfo(node), plan);
}

/** Encodes a node and its services, keyed and sorted by ID. */
export function nodeServicesBody(node: Node, byId: NamedRecords<NodeService>, plan: BodyPlan): Body | Promise<Body> {
  const Services: Long = (inner, depth) => mapPieces(byId, services, inner, depth);
  return fieldsBody({ Node: nodeView(node), Services }, plan);
}

/** Encodes a node and the list of its services. */
export function nodeServiceListBody(
  node: Node | null,
  list: readonly NodeService[] | null,
  plan: BodyPlan,
): Body | Promise<Body> {
  const Services: Long | null = list === null ? null : (inner, depth) => listPieces(list, services, inner, depth);
  const fields = { Node: node === null ? null : nodeView(node), Services };
  return fieldsBody(fields, plan);
}
