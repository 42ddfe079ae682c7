/** Validates the names, links and identities of ACL objects. */
import {
  type ACLGrants,
  type ACLLink,
  type ACLNodeIdentity,
  type ACLServiceIdentity,
  CallError,
} from '../../../base/model/index.ts';
import { joinKey, type StateStore } from '../../state/index.ts';

/** The maximum name length of a policy or an auth method. */
const nameMax = 128;
/** The maximum name length of a role, service identity or node identity. */
const longNameMax = 256;
/**
 * The maximum number of policy links, role links, templated policies or identities in one token or role. Each kind is
 * counted separately. The limit is needed because resolving a token processes all of them without yielding to the event
 * loop.
 */
export const linksMax = 1024;

const validCharacters = "Only alphanumeric characters, '-' and '_' are allowed";

/** @throws CallError with Consul's message. */
export function requireName(kind: 'Policy' | 'Role' | 'Auth Method', name: string): void {
  if (name === '') throw new CallError(`Invalid ${kind}: no Name is set`);
  const max = kind === 'Role' ? longNameMax : nameMax;
  if (name.length > max || !/^[\w-]+$/.test(name))
    throw new CallError(`Invalid ${kind}: invalid Name. ${validCharacters}`);
}

/** Returns whether a service identity or a node identity may have this name. */
export function isIdentityName(name: string): boolean {
  return name.length <= longNameMax && /^[a-z0-9](?:[a-z0-9_-]*[a-z0-9])?$/.test(name);
}

export function isPolicyName(name: string): boolean {
  return name.length <= nameMax && /^[\w-]+$/.test(name);
}

export function isRoleName(name: string): boolean {
  return name.length <= longNameMax && /^[\w-]+$/.test(name);
}

/**
 * Converts links to policies or roles into links that hold only the target's ID, because a name can change.
 * @throws CallError if the target of a link does not exist.
 */
export function resolveLinks(
  store: StateStore,
  kind: 'policy' | 'role',
  links: readonly ACLLink[] | null,
): readonly ACLLink[] | null {
  if (links === null || links.length === 0) return null;
  if (links.length > linksMax)
    throw new CallError(`too many ${kind} links: ${links.length}, the maximum is ${linksMax}`);
  const ids = new Map<string, ACLLink>();
  for (const { ID, Name } of links) {
    const found =
      ID === ''
        ? (kind === 'policy' ? store.acl.policyByName(Name) : store.acl.roleByName(Name)).result
        : kind === 'policy'
          ? store.acl.policyRecord(ID)
          : store.acl.roleRecord(ID);
    if (!found) throw new CallError(`No such ACL ${kind} with ${ID === '' ? `name "${Name}"` : `ID "${ID}"`}`);
    ids.set(found.ID, { ID: found.ID, Name: '' });
  }
  return [...ids.values()];
}

type ACLIdentities = Pick<ACLGrants, 'ServiceIdentities' | 'NodeIdentities'>;

/**
 * Validates identities and returns them deduplicated and sorted by name.
 * @throws CallError with Consul's message.
 */
export function requireIdentities(
  kind: 'token' | 'role',
  { ServiceIdentities, NodeIdentities }: ACLIdentities,
  local: boolean,
): ACLIdentities {
  if ((ServiceIdentities?.length ?? 0) + (NodeIdentities?.length ?? 0) > linksMax) {
    throw new CallError(`more than ${linksMax} identities on this ${kind}`);
  }
  for (const { ServiceName, Datacenters } of ServiceIdentities ?? []) {
    if (ServiceName === '') throw new CallError(`Service identity is missing the service name field on this ${kind}`);
    if (local && Datacenters !== null && Datacenters.length > 0) {
      throw new CallError(`Service identity "${ServiceName}" cannot specify a list of datacenters on a local token`);
    }
    if (!isIdentityName(ServiceName)) {
      throw new CallError(`Service identity "${ServiceName}" has an invalid name. ${validCharacters}`);
    }
  }
  for (const { NodeName, Datacenter } of NodeIdentities ?? []) {
    if (NodeName === '') throw new CallError(`Node identity is missing the node name field on this ${kind}`);
    if (Datacenter === '') throw new CallError(`Node identity is missing the datacenter field on this ${kind}`);
    if (!isIdentityName(NodeName)) throw new CallError(`Node identity has an invalid name. ${validCharacters}`);
  }
  return {
    ServiceIdentities: ServiceIdentities && mergedServices(ServiceIdentities),
    NodeIdentities: NodeIdentities && mergedNodes(NodeIdentities),
  };
}

/**
 * Merges service identities that have the same service name. The merged identity has the union of their datacenters,
 * where an empty list means all datacenters.
 */
function mergedServices(identities: readonly ACLServiceIdentity[]): readonly ACLServiceIdentity[] {
  const byName = new Map<string, ACLServiceIdentity[]>(identities.map(({ ServiceName }) => [ServiceName, []]));
  for (const identity of identities) byName.get(identity.ServiceName)!.push(identity);
  const merged = [...byName.values()].map((same) =>
    same.length === 1 ? same[0]! : { ...same.at(-1)!, Datacenters: union(same) },
  );
  return merged.toSorted((a, b) => (a.ServiceName < b.ServiceName ? -1 : 1));
}

function union(identities: readonly ACLServiceIdentity[]): readonly string[] | null {
  if (identities.some(({ Datacenters }) => !Datacenters?.length)) return null;
  return [...new Set(identities.flatMap(({ Datacenters }) => Datacenters ?? []))].toSorted();
}

function mergedNodes(identities: readonly ACLNodeIdentity[]): readonly ACLNodeIdentity[] {
  const merged = new Map(identities.map((identity) => [joinKey(identity.NodeName, identity.Datacenter), identity]));
  return [...merged].toSorted(([a], [b]) => (a < b ? -1 : 1)).map(([, identity]) => identity);
}
