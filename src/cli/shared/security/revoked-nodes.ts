/** Keeps the node of a revoked host secret out of service discovery until the host is invited again. */
import type { AgentClient } from '../../../api-client/index.ts';
import {
  type ACLRole,
  type ACLToken,
  consulServiceId,
  memberMetaKeys,
  type Node,
  type NodeService,
  revocationRole,
} from '../../../base/model/index.ts';

interface NodeWithServices {
  readonly Node: Node;
  readonly Services: Readonly<Record<string, NodeService>> | null;
}

export class RevokedNodes {
  readonly #agent: AgentClient;
  readonly #datacenter: string;
  readonly #headers: Readonly<Record<string, string>>;

  constructor(agent: AgentClient, datacenter: string, headers: Readonly<Record<string, string>>) {
    this.#agent = agent;
    this.#datacenter = datacenter;
    this.#headers = headers;
  }

  /** Returns whether a server or a host with another secret has this node name, as after the replacement of a secret. */
  async isInUse(name: string): Promise<boolean> {
    const tokens = await this.#read<readonly ACLToken[]>('/v1/acl/tokens');
    const identities = tokens.flatMap(({ NodeIdentities }) => NodeIdentities ?? []);
    if (identities.some(({ NodeName, Datacenter }) => NodeName === name && Datacenter === this.#datacenter))
      return true;
    return (await this.#node(name))?.Services?.[consulServiceId] !== undefined;
  }

  /**
   * Marks the node as revoked and deregisters its services. It can be repeated after a failure.
   * @returns the number of those services.
   */
  async add(name: string): Promise<number> {
    if ((await this.#role(name)) === undefined) await this.#put('/v1/acl/role', revocationRole(this.#datacenter, name));
    await this.#setMark(name, true);
    // The services are read after the mark has been written, because the mark prevents new registrations.
    const services = Object.values((await this.#node(name))?.Services ?? {});
    for (const { ID } of services) await this.#put('/v1/catalog/deregister', { Node: name, ServiceID: ID });
    return services.length;
  }

  async remove(name: string): Promise<void> {
    const role = await this.#role(name);
    if (role !== undefined) await this.#agent.ok('DELETE', `/v1/acl/role/${role.ID}`, { headers: this.#headers });
    await this.#setMark(name, false);
  }

  async #setMark(name: string, isRevoked: boolean): Promise<void> {
    const node = (await this.#node(name))?.Node;
    if (node === undefined) return;
    const { [memberMetaKeys.revoked]: mark, ...others } = node.Meta ?? {};
    if ((mark === 'true') === isRevoked) return;
    const NodeMeta = isRevoked ? { ...others, [memberMetaKeys.revoked]: 'true' } : others;
    const { ID, Address, TaggedAddresses } = node;
    await this.#put('/v1/catalog/register', { ID, Node: node.Node, Address, TaggedAddresses, NodeMeta });
  }

  async #role(name: string): Promise<ACLRole | undefined> {
    const { Name } = revocationRole(this.#datacenter, name);
    return (await this.#read<readonly ACLRole[]>('/v1/acl/roles')).find((role) => role.Name === Name);
  }

  #node(name: string): Promise<NodeWithServices | null> {
    return this.#read(`/v1/catalog/node/${name}`);
  }

  #read<T>(path: string): Promise<T> {
    return this.#agent.json<T>('GET', path, { headers: this.#headers, query: { consistent: true } });
  }

  async #put(path: string, body: object): Promise<void> {
    await this.#agent.ok('PUT', path, { headers: this.#headers, body: JSON.stringify(body) });
  }
}
