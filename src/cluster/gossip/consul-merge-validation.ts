/**
 * Decides which members may join a pool. Two clusters that are joined by mistake would merge, so the member list of
 * every join is validated first, and each new member after that. The error texts match Consul's because users search
 * for them.
 */
import { type Member, memberStatus } from '../../base/model/index.ts';
import { clientRole, consulBuild, parseConsulServer } from './consul-tags.ts';

/**
 * The first Consul version with unique node IDs. Older versions derived the ID from the host, which containers share.
 */
const uniqueIdBuild = [0, 8, 5] as const;

export interface LanIdentity {
  readonly nodeName: string;
  readonly nodeId: string;
  readonly datacenter: string;
  readonly segment: string;
}

/** Returns the reason why these members cannot join the LAN pool, or null if they can. */
export function validateLanMerge(local: LanIdentity, members: readonly Member[]): string | null {
  const names = new Map<string, string>();
  for (const member of members) {
    const { Name, Tags } = member;
    const id = Tags['id'] ?? '';
    // Members that have failed or left are not checked for ID conflicts, because their agent may have restarted with
    // the same ID under another name.
    if (id !== '' && member.Status !== memberStatus.left && member.Status !== memberStatus.failed) {
      if (id === local.nodeId && Name !== local.nodeName) {
        return `Member '${Name}' has conflicting node ID '${id}' with this agent's ID`;
      }
      if (hasUniqueId(member)) {
        const other = names.get(id);
        if (other !== undefined) return idConflict(Name, id, other);
        names.set(id, Name);
      }
    }
    const datacenter = Tags['dc'] ?? '';
    const isConsulAgent = Tags['role'] === clientRole || parseConsulServer(member) !== null;
    if (isConsulAgent && datacenter !== local.datacenter)
      return `Member '${Name}' part of wrong datacenter '${datacenter}'`;
    const segment = Tags['segment'] ?? '';
    if (segment !== local.segment) {
      return `Member '${Name}' part of wrong segment '${segment}' (expected '${local.segment}')`;
    }
  }
  return null;
}

/**
 * Returns the reason why a member conflicts with the current members of the LAN pool, or null if it can be admitted.
 * @param ownerOf returns the name of the live member that has a node ID.
 */
export function validateLanMember(member: Member, ownerOf: (id: string) => string | undefined): string | null {
  const id = member.Tags['id'] ?? '';
  const owner = ownerOf(id);
  if (owner === undefined || owner === member.Name || !hasUniqueId(member)) return null;
  return idConflict(member.Name, id, owner);
}

function idConflict(name: string, id: string, other: string): string {
  return `Member '${name}' has conflicting node ID '${id}' with member '${other}'`;
}

/** Returns the reason why these members cannot join the WAN pool, or null if they can. */
export function validateWanMerge(members: readonly Member[]): string | null {
  const nonServer = members.find((member) => parseConsulServer(member) === null);
  return nonServer === undefined ? null : `Member '${nonServer.Name}' is not a server`;
}

function hasUniqueId({ Tags }: Member): boolean {
  const build = consulBuild(Tags)?.split('.').map(Number);
  if (build === undefined) return false;
  for (const [i, minimum] of uniqueIdBuild.entries()) {
    if (build[i] !== minimum) return build[i]! > minimum;
  }
  return true;
}
