/**
 * Indexes the datacenter's servers from the LAN gossip pool by Raft address and ID. The separate index avoids scanning
 * all members for every forwarded call.
 */
import { type ConsulServer, parseConsulServer } from '../gossip/index.ts';
import { hostPort } from '../../base/lib/index.ts';
import { type Member, memberStatus } from '../../base/model/index.ts';

/** The first Raft protocol version with server IDs. Servers with a lower version use their address as their ID. */
const raftVersionWithIds = 3;

export class LanServers {
  readonly #datacenter: string;
  readonly #byName = new Map<string, ConsulServer>();
  readonly #byAddress = new Map<string, ConsulServer>();
  /** The Raft ID and address of each server that has stated them over RPC. */
  readonly #identified = new Set<string>();

  constructor(datacenter: string) {
    this.#datacenter = datacenter;
  }

  /** All servers, in any status. */
  get all(): readonly ConsulServer[] {
    return [...this.#byName.values()];
  }

  /** @param address the server's RPC address as `ip:port`. */
  at(address: string): ConsulServer | undefined {
    return this.#byAddress.get(address);
  }

  named(name: string): ConsulServer | undefined {
    return this.#byName.get(name);
  }

  /** Records whether a server has proved that it runs at this address, which takes precedence over gossip. */
  setIdentified({ id, address }: { readonly id: string; readonly address: string }, isIdentified: boolean): void {
    if (isIdentified) this.#identified.add(`${address} ${id}`);
    else this.#identified.delete(`${address} ${id}`);
  }

  withId(id: string): ConsulServer | undefined {
    const same = this.all.filter((server) => server.id === id);
    return same.find(isAlive) ?? same[0];
  }

  /**
   * Returns the gossip member for an entry in the Raft configuration. If several servers have the entry's ID, the one
   * at the configured address is preferred, so that a server started from a copied data directory cannot displace the
   * original.
   */
  ofEntry(id: string, address: string): ConsulServer | undefined {
    const occupant = this.at(address);
    // In Raft protocol 2 the ID of a server is its address.
    if (id === address || (occupant?.id === id && isAlive(occupant))) return occupant;
    return this.withId(id);
  }

  /**
   * Returns the address at which to contact a server in the Raft configuration, or undefined if another server may now
   * use that address. Contacting the wrong server is unsafe, because a Consul server accepts Raft messages that are
   * meant for another ID.
   */
  currentAddress({ id, address }: { readonly id: string; readonly address: string }): string | undefined {
    if (this.#identified.has(`${address} ${id}`)) return address;
    const server = this.ofEntry(id, address);
    if (server !== undefined && isAlive(server)) {
      return id !== address && this.#sharesAddressWithConsul(server) ? undefined : raftAddress(server);
    }
    const occupant = this.at(address);
    return occupant !== undefined && isAlive(occupant) ? undefined : address;
  }

  /**
   * Returns whether gossip lists another live Consul server at this server's address. Gossip lists a stopped server as
   * alive for some seconds, even if another server already uses its address.
   */
  #sharesAddressWithConsul({ id, address, port }: ConsulServer): boolean {
    for (const other of this.#byName.values()) {
      if (other.isPortolan || other.id === id || !isAlive(other)) continue;
      if (other.address === address && other.port === port) return true;
    }
    return false;
  }

  /** Rebuilds the index from the current members. */
  replace(members: readonly Member[]): void {
    this.#byName.clear();
    this.#byAddress.clear();
    for (const member of members) this.update(member);
  }

  /** Parses a member as a server. Returns undefined unless it is a server of this datacenter. */
  serverOf(member: Member): ConsulServer | undefined {
    const server = parseConsulServer(member);
    return server?.datacenter === this.#datacenter ? server : undefined;
  }

  /** @returns whether the member is a server of this datacenter. */
  update(member: Member): boolean {
    this.remove(member.Name);
    const server = this.serverOf(member);
    if (server === undefined) return false;
    this.#byName.set(server.name, server);
    const address = raftAddress(server);
    const other = this.#byAddress.get(address);
    if (other === undefined || isAlive(server) || !isAlive(other)) this.#byAddress.set(address, server);
    return true;
  }

  remove(name: string): void {
    const server = this.#byName.get(name);
    if (server === undefined) return;
    this.#byName.delete(name);
    const address = raftAddress(server);
    if (this.#byAddress.get(address) === server) this.#byAddress.delete(address);
  }
}

/** Returns a server's Raft address, which is always its advertised `ip:port`. */
export function raftAddress({ address, port }: { readonly address: string; readonly port: number }): string {
  return hostPort(address, port);
}

/** Returns the ID that a server has in the Raft configuration. */
export function raftId(server: ConsulServer): string {
  return server.raftVersion < raftVersionWithIds ? raftAddress(server) : server.id;
}

export function isAlive({ status }: ConsulServer): boolean {
  return status === memberStatus.alive;
}
