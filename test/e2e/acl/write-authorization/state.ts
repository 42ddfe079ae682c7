/**
 * Reads all objects through the HTTP API, and records for each one which permissions a change requires. The
 * requirements are derived from the stored objects, not from the request or from the agent's authorization code.
 */
import type {
  ACLToken,
  ConfigEntry,
  HealthCheck,
  Intention,
  KeyringResponse,
  NodeCoordinate,
  NodeInfo,
  NodeService,
  PreparedQuery,
  Session,
  UserEvent,
} from '../../../../src/base/model/index.ts';
import type { Client } from './client.ts';
import { agentNode, barrier } from './names.ts';

interface StoredObject {
  readonly value: string;
  /** The permissions (entries of `Grants`) that are needed to create, change or delete the object. */
  readonly owners: readonly string[];
  /**
   * The permissions for other objects that this one refers to, such as a proxy's destination. They are needed only by
   * the write that makes the object refer to them.
   */
  readonly references: readonly string[];
  /** The keys of objects whose change or deletion also removes or releases this one. */
  readonly dependsOn: readonly string[];
  /** A permission that is sufficient to create the object, instead of `owners`. */
  readonly creatableWith?: string;
  /** A permission that is sufficient to delete the object, instead of `owners`. */
  readonly deletableWith?: string;
  readonly modifyIndex: number;
}

export type Snapshot = ReadonlyMap<string, StoredObject>;
type Objects = Map<string, StoredObject>;

interface KeyEntry {
  readonly Key: string;
  readonly Session?: string;
}

export async function takeSnapshot(client: Client): Promise<Snapshot> {
  const readers = [
    readCatalog,
    readLocalState,
    readSessionsAndKeys,
    readAcls,
    readMesh,
    readQueries,
    readEvents,
    readSettings,
  ];
  const parts = await Promise.all(readers.map((read) => read(client)));
  return new Map(parts.flatMap((objects) => [...objects]));
}

const grant = (kind: string, name: string): string => `${kind} ${name.toLowerCase()}`;
/**
 * Returns the key of a catalog object. It is lower-cased, because the catalog ignores the case of node names and IDs.
 */
export const catalogKey = (kind: string, node: string, id = ''): string => `${kind}/${node}/${id}`.toLowerCase();
const sameId = (a: string, b: string): boolean => a.toLowerCase() === b.toLowerCase();

function object(record: object, fields: Pick<StoredObject, 'owners'> & Partial<StoredObject>): StoredObject {
  const modifyIndex = (record as { ModifyIndex?: number }).ModifyIndex ?? 0;
  return { value: JSON.stringify(record), references: [], dependsOn: [], modifyIndex, ...fields };
}

function serviceGrants(services: readonly NodeService[], id: string): string[] {
  return services.filter(({ ID }) => sameId(ID, id)).map(({ Service }) => grant('service', Service));
}

function serviceFields(service: NodeService, neighbors: readonly NodeService[]) {
  const { DestinationServiceName: name, DestinationServiceID: id = '' } = service.Proxy ?? {};
  const destination = name ? [grant('service', name), ...serviceGrants(neighbors, id)] : [];
  return { owners: [grant('service', service.Service)], references: destination };
}

function checkOwners(check: HealthCheck, services: readonly NodeService[]): string[] {
  if (check.ServiceID === '') return [grant('node', check.Node)];
  const service = services.find(({ ID }) => ID === check.ServiceID);
  return service ? [grant('service', service.Service)] : serviceGrants(services, check.ServiceID);
}

function checkFields(check: HealthCheck, services: readonly NodeService[]) {
  const references = check.ServiceID === '' && check.ServiceName !== '' ? [grant('service', check.ServiceName)] : [];
  if (['serfHealth', '_node_maintenance'].includes(check.CheckID)) references.push(grant('node', check.Node));
  references.push(...serviceGrants(services, /^_service_maintenance:(.*)/.exec(check.CheckID)?.[1] ?? ''));
  return { owners: checkOwners(check, services), references };
}

async function readCatalog(client: Client): Promise<Objects> {
  const nodes = await client.read<{ Node: string }[]>('/v1/catalog/nodes');
  const dump = await client.read<NodeInfo[]>('/v1/internal/ui/nodes');
  const coordinates = await client.read<NodeCoordinate[]>('/v1/coordinate/nodes');
  const objects: Objects = new Map();
  for (const node of nodes) {
    if (node.Node === agentNode) continue;
    objects.set(catalogKey('node', node.Node), object(node, { owners: [grant('node', node.Node)] }));
  }
  for (const { Node: node, Services: services, Checks: checks } of dump) {
    // Skip the agent's own node, because anti-entropy and the leader change it in the background. Its local state is
    // compared instead.
    if (node === agentNode) continue;
    const dependsOn = [catalogKey('node', node)];
    for (const service of services) {
      const fields = { ...serviceFields(service, services), dependsOn };
      objects.set(catalogKey('service', node, service.ID), object(service, fields));
    }
    for (const check of checks) {
      const fields = { ...checkFields(check, services), dependsOn };
      objects.set(catalogKey('check', node, check.CheckID), object(check, fields));
    }
  }
  for (const coordinate of coordinates) {
    const { Node, Segment } = coordinate;
    if (Node === agentNode) continue;
    objects.set(catalogKey('coordinate', Node, Segment), object(coordinate, { owners: [grant('node', Node)] }));
  }
  return objects;
}

/**
 * Reads the agent's local services and checks. Catalog IDs are case-insensitive, so writing a local `Web`
 * also overwrites `web` in the catalog. The write therefore needs permission for both objects. The additional
 * permission is recorded in `references`.
 */
async function readLocalState(client: Client): Promise<Objects> {
  const services = Object.values(await client.read<Record<string, NodeService>>('/v1/agent/services'));
  const checks = Object.values(await client.read<Record<string, HealthCheck>>('/v1/agent/checks'));
  const objects: Objects = new Map();
  for (const service of services) {
    const { owners, references } = serviceFields(service, services);
    references.push(...serviceGrants(services, service.ID));
    if (service.ID === 'consul') references.push('service consul');
    objects.set(`local-service/${service.ID}`, object(service, { owners, references }));
  }
  for (const check of checks) {
    const { owners, references } = checkFields(check, services);
    const twins = checks.filter(({ CheckID }) => sameId(CheckID, check.CheckID));
    references.push(...twins.flatMap((twin) => checkOwners(twin, services)));
    // The status and output of an alias check are ignored, because the agent changes them in the background.
    const record = check.Type === 'alias' ? { ...check, Status: '', Output: '' } : check;
    objects.set(`local-check/${check.CheckID}`, object(record, { owners, references }));
  }
  return objects;
}

async function readSessionsAndKeys(client: Client): Promise<Objects> {
  const sessions = await client.read<Session[]>('/v1/session/list');
  const keys = await client.read<KeyEntry[]>('/v1/kv/?recurse');
  const objects: Objects = new Map();
  for (const session of sessions) {
    const checks = (session.NodeChecks ?? []).map((id) => catalogKey('check', session.Node, id));
    const dependsOn = [catalogKey('node', session.Node), ...checks];
    objects.set(`session/${session.ID}`, object(session, { owners: [grant('session', session.Node)], dependsOn }));
  }
  for (const entry of keys) {
    const dependsOn = entry.Session ? [`session/${entry.Session}`] : [];
    objects.set(`key/${entry.Key}`, object(entry, { owners: [`key ${entry.Key}`], dependsOn }));
  }
  return objects;
}

/** The lists omit some fields, such as a policy's rules. Their `ModifyIndex` shows that such a field changed. */
async function readAcls(client: Client): Promise<Objects> {
  const objects: Objects = new Map();
  const lists = { policy: 'policies', role: 'roles', 'auth-method': 'auth-methods', 'binding-rule': 'binding-rules' };
  for (const [kind, list] of Object.entries(lists)) {
    for (const record of await client.read<{ ID?: string; Name?: string }[]>(`/v1/acl/${list}`)) {
      objects.set(`${kind}/${record.ID ?? record.Name}`.toLowerCase(), object(record, { owners: ['acl'] }));
    }
  }
  for (const token of await client.read<ACLToken[]>('/v1/acl/tokens')) {
    // A login may create a token only if that token has exactly the service identity of the JWT's subject.
    const { AccessorID, AuthMethod, ServiceIdentities, NodeIdentities, Policies, Roles } = token;
    const hasOtherLinks = [NodeIdentities, Policies, Roles].some((links) => (links ?? []).length > 0);
    const subject = hasOtherLinks ? '' : (ServiceIdentities ?? []).map(({ ServiceName }) => ServiceName).join();
    const login = AuthMethod ? { creatableWith: `login ${subject}`, deletableWith: `logout ${AccessorID}` } : {};
    objects.set(`token/${AccessorID}`.toLowerCase(), object(token, { owners: ['acl'], ...login }));
  }
  return objects;
}

/** Returns the values of all `Service` fields at any depth, which are the services that a config entry routes to. */
function routedServices(value: unknown): string[] {
  if (typeof value !== 'object' || value === null) return [];
  return Object.entries(value).flatMap(([field, inner]: [string, unknown]) =>
    field === 'Service' && typeof inner === 'string' && inner !== '' ? [inner] : routedServices(inner),
  );
}

async function readMesh(client: Client): Promise<Objects> {
  const objects: Objects = new Map();
  for (const entry of await client.read<ConfigEntry[]>('/v1/config/')) {
    const owners = [entry.Kind.startsWith('service-') ? grant('service', entry.Name) : 'operator'];
    const references = routedServices(entry).map((name) => grant('service-read', name));
    objects.set(`${entry.Kind}/${entry.Name}`.toLowerCase(), object(entry, { owners, references }));
  }
  // An intention belongs to its destination. It needs no permission for its source, whose configuration it does not
  // change.
  for (const intention of await client.read<Intention[]>('/v1/connect/intentions')) {
    const owners = [grant('intention', intention.DestinationName)];
    objects.set(`intention/${intention.ID}`.toLowerCase(), object(intention, { owners }));
  }
  return objects;
}

/**
 * A query needs no permission for its service, because its results are filtered when it is executed. A query that has
 * no name and is not a template is protected only by its ID.
 */
async function readQueries(client: Client): Promise<Objects> {
  const objects: Objects = new Map();
  for (const query of await client.read<PreparedQuery[]>('/v1/query')) {
    const owners = query.Name === '' && query.Template.Type === '' ? [] : [grant('query', query.Name)];
    const dependsOn = query.Session === '' ? [] : [`session/${query.Session}`];
    objects.set(`query/${query.ID}`.toLowerCase(), object(query, { owners, dependsOn }));
  }
  return objects;
}

/** Records the newest event of each name. */
async function readEvents(client: Client): Promise<Objects> {
  const events = (await client.read<UserEvent[]>('/v1/event/list')).filter(({ Name }) => Name !== barrier);
  return new Map(events.map((event) => [`event/${event.Name}`, object(event, { owners: [`event ${event.Name}`] })]));
}

async function readSettings(client: Client): Promise<Objects> {
  const ca = await client.read<object>('/v1/connect/ca/configuration');
  const autopilot = await client.read<object>('/v1/operator/autopilot/configuration');
  const keyrings = await client.read<KeyringResponse[]>('/v1/operator/keyring');
  // A request without a token uses the agent's default token, so this request shows which token that is.
  const { AccessorID } = await client.read<ACLToken>('/v1/acl/token/self', '');
  return new Map([
    ['ca', object(ca, { owners: ['operator'] })],
    ['autopilot', object(autopilot, { owners: ['operator'] })],
    ['keyring', object(keyrings, { owners: ['keyring'] })],
    ['default-token', object({ AccessorID }, { owners: [`agent ${agentNode}`] })],
  ]);
}
