// Simulates client agents that each have a service and a session. They never register again by themselves, so any loss
// in the catalog is permanent and is found by the next check.
import { consulClientTags } from '../../../../src/cluster/gossip/index.ts';
import {
  consulMemberProtocol,
  emptyService,
  type Member,
  memberStatus,
  type MemberStatus,
} from '../../../../src/base/model/index.ts';
import type { ServerCluster } from '../server-cluster.ts';

interface Host {
  name: string;
  readonly id: string;
  readonly address: string;
}

interface Client extends Host {
  session: string;
  /** A second host whose name differs only in letter case. */
  duplicate: Host | undefined;
}

export class Clients {
  readonly #cluster: ServerCluster;
  readonly #clients: Client[] = [];
  #hosts = 0;

  constructor(cluster: ServerCluster) {
    this.#cluster = cluster;
  }

  async add(): Promise<void> {
    const client = { ...this.#host(`web-${this.#clients.length}`), session: '', duplicate: undefined };
    this.#clients.push(client);
    await this.#start(client);
  }

  /** Restarts a client with its name in another letter case. */
  async rename(): Promise<string> {
    const client = this.#pick();
    const former = client.name;
    this.#stopDuplicate(client);
    this.#announce(client, this.#stoppedStatus());
    await this.#cluster.clock.advance(this.#cluster.random.next() * 2000);
    client.name = former === former.toLowerCase() ? former.toUpperCase() : former.toLowerCase();
    await this.#start(client);
    return `client ${former} restarts as ${client.name}`;
  }

  /** Kills a client. @returns its name, and a function that starts it again. */
  kill(): { readonly name: string; readonly restart: () => Promise<void> } {
    const client = this.#pick();
    this.#stopDuplicate(client);
    this.#cluster.killClient(client.name);
    return { name: client.name, restart: () => this.#start(client) };
  }

  /** Cuts all clients off from the servers that start afterwards. @returns their names. */
  cutOff(): readonly string[] {
    for (const client of this.#clients) {
      this.#stopDuplicate(client);
      this.#cluster.unreachableClients.add(client.name);
    }
    return this.#clients.map(({ name }) => name);
  }

  /** Gives every client a new session, as its application would after the node has failed. */
  async replaceSessions(): Promise<void> {
    for (const client of this.#clients) await this.#createSession(client);
  }

  /** Starts or stops a second host that claims a client's name. */
  toggleDuplicate(): string {
    const client = this.#pick();
    const stopped = client.duplicate;
    client.duplicate = stopped === undefined ? this.#host(`W${client.name.slice(1).toLowerCase()}`) : undefined;
    if (stopped !== undefined) this.#announce(stopped, this.#stoppedStatus());
    else this.#announce(client.duplicate!, memberStatus.alive);
    return `a duplicate of ${client.name} ${stopped === undefined ? 'starts' : 'stops'}`;
  }

  /** @throws Error if the leader's state lacks the node, the service or the session of a client. */
  check(): void {
    const { store } = this.#cluster.leader!.process!;
    for (const { name, address, session } of this.#clients) {
      if (store.node(name)?.Address !== address) throw new Error(`${name} has lost its node`);
      if (store.nodeService(name, 'app') === undefined) throw new Error(`${name} has lost its service`);
      if (store.nodeCheck(name, 'serfHealth')?.Status !== 'passing') throw new Error(`${name} is not healthy`);
      if (store.session(session).result === null) throw new Error(`${name} has lost its session`);
    }
  }

  async #start(client: Client): Promise<void> {
    const cluster = this.#cluster;
    const { name: Node, id: ID, address: Address } = client;
    this.#announce(client, memberStatus.alive);
    await cluster.clock.advance(2000);
    const leader = await cluster.waitForLeader();
    const Service = { ...emptyService, ID: 'app', Service: 'app' };
    await cluster.call(leader, 'Catalog.Register', { Node, ID, Address, Service });
    await this.#createSession(client);
  }

  async #createSession(client: Client): Promise<void> {
    const leader = await this.#cluster.waitForLeader();
    const Session = { Node: client.name, NodeChecks: ['serfHealth'] };
    client.session = await this.#cluster.call(leader, 'Session.Apply', { Op: 'create', Session });
  }

  /** A running duplicate could rightly take the name while the client is stopped. */
  #stopDuplicate(client: Client): void {
    if (client.duplicate !== undefined) this.#announce(client.duplicate, this.#stoppedStatus());
    client.duplicate = undefined;
  }

  #host(name: string): Host {
    return { name, id: this.#cluster.random.uuid(), address: `10.1.0.${++this.#hosts}` };
  }

  #pick(): Client {
    return this.#clients[this.#cluster.random.integer(this.#clients.length)]!;
  }

  #stoppedStatus(): MemberStatus {
    return this.#cluster.random.next() < 0.5 ? memberStatus.failed : memberStatus.left;
  }

  #announce({ name, id, address }: Host, Status: MemberStatus): void {
    const Tags = consulClientTags({ datacenter: 'dc1', nodeId: id, version: '1.8.7', revision: '', aclMode: '0' });
    const member: Member = { Name: name, Addr: address, Port: 8301, Status, Tags, ...consulMemberProtocol };
    this.#cluster.publish(member);
  }
}
