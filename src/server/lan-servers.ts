/**
 * Indexes the datacenter's servers from the LAN gossip pool by Raft address and ID. The separate index avoids scanning
 * all members for every forwarded call.
 */
import { type ConsulServer, parseConsulServer } from '../gossip/index.ts';
import { hostPort } from '../lib/index.ts';
import { type Member, memberStatus } from '../model/index.ts';

export class LanServers {
  readonly #datacenter: string;
  readonly #byName = new Map<string, ConsulServer>();
  readonly #byAddress = new Map<string, ConsulServer>();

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

  withId(id: string): ConsulServer | undefined {
    const same = this.all.filter((server) => server.id === id);
    return same.find(isAlive) ?? same[0];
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

export function isAlive({ status }: ConsulServer): boolean {
  return status === memberStatus.alive;
}
