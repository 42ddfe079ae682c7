/**
 * Queries an agent's catalog, its DNS and the output of `registrator explain`, from the network namespace of the
 * agent's host.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { RecordType, StringAnswer } from 'dns-packet';
import type { NamespaceClient, Endpoint } from './namespace-client.ts';
import type { BuildEngine } from '../../helpers/engine/images/base-images.ts';
import { type AgentPorts, defaultPorts, type HostAgent } from './host-agent.ts';
import type { Explained } from './registrator-fixture.ts';

/** A service instance in the catalog. */
export interface CatalogInstance {
  readonly name: string;
  readonly protocol: Endpoint['protocol'];
  /** The instance's address and its tagged addresses. */
  readonly endpoints: readonly Endpoint[];
}

interface CatalogService {
  readonly Service: string;
  readonly Address: string;
  readonly Port: number;
  readonly Tags: readonly string[];
  readonly Meta: Readonly<Record<string, string>>;
  readonly TaggedAddresses?: Readonly<Record<string, { readonly Address: string; readonly Port: number }>>;
}

interface Server {
  readonly address: string;
  readonly port: number;
}

const explainCommand = ['registrator', 'explain', '-format=json'] as const;

export class AgentObserver {
  readonly #client: NamespaceClient;
  readonly #address: string;
  readonly #ports: AgentPorts;
  readonly #explain: () => Promise<string>;
  readonly #log: () => Promise<string>;

  /** @param client A client on the agent's host. */
  static onHost(client: NamespaceClient, agent: HostAgent): AgentObserver {
    return new AgentObserver(client, '127.0.0.1', agent.ports, {
      explain: () => agent.cli(...explainCommand),
      log: () => Promise.resolve(agent.log),
    });
  }

  /** @param client A client on the host of the agent's container. */
  static async inContainer(
    client: NamespaceClient,
    build: BuildEngine,
    container: string,
    ports = defaultPorts,
  ): Promise<AgentObserver> {
    const format = '{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}';
    const address = await build.engine.docker('inspect', '-f', format, container);
    const exec = ['exec', '-e', `CONSUL_HTTP_ADDR=127.0.0.1:${ports.http}`, container, 'portolan'];
    return new AgentObserver(client, address === '' ? '127.0.0.1' : address, ports, {
      explain: () => build.engine.docker(...exec, ...explainCommand),
      log: () => build.cli(['logs', container]),
    });
  }

  private constructor(
    client: NamespaceClient,
    address: string,
    ports: AgentPorts,
    user: { readonly explain: () => Promise<string>; readonly log: () => Promise<string> },
  ) {
    this.#client = client;
    this.#address = address;
    this.#ports = ports;
    this.#explain = user.explain;
    this.#log = user.log;
  }

  /** Waits until the agent has elected itself leader. */
  async waitForLeader(limitMs: number): Promise<void> {
    const end = performance.now() + limitMs;
    for (;;) {
      const leader = await this.#get<string>('/v1/status/leader').catch(() => '');
      if (leader !== '') return;
      if (performance.now() > end) throw new Error(`the agent does not respond\n${(await this.#log()).slice(-3000)}`);
      await sleep(200);
    }
  }

  #get<T>(path: string): Promise<T> {
    return this.#client.json<T>(this.#address, this.#ports.http, path);
  }

  #dns(service: string, type: RecordType): ReturnType<NamespaceClient['dns']> {
    const server = { address: this.#address, port: this.#ports.dns };
    return this.#client.dns(server, `${service}.service.consul`, type);
  }

  /** Returns a container's services from the catalog. */
  async services(container: string): Promise<readonly CatalogInstance[]> {
    const { Config } = await this.#get<{ Config: { NodeName: string } }>('/v1/agent/self');
    const node = await this.#get<{ Services: Readonly<Record<string, CatalogService>> } | null>(
      `/v1/catalog/node/${Config.NodeName}`,
    );
    // The node is null until the agent has registered itself, which happens after the election.
    return Object.values(node?.Services ?? {})
      .filter(({ Meta }) => Meta['portolan-container'] === container)
      .map(({ Service, Address, Port, Tags, TaggedAddresses = {} }) => {
        const protocol = Tags.includes('udp') ? 'udp' : 'tcp';
        return {
          name: Service,
          protocol,
          endpoints: [{ Address, Port }, ...Object.values(TaggedAddresses)].map((each) => ({
            protocol,
            address: each.Address,
            port: each.Port,
          })),
        };
      });
  }

  /** Returns the names of all services except `consul`. */
  async names(): Promise<readonly string[]> {
    return Object.keys(await this.#get<object>('/v1/catalog/services')).filter((name) => name !== 'consul');
  }

  /** Returns the unique targets of the service's SRV records. */
  async srv(name: string): Promise<readonly Server[]> {
    const { answers, additionals } = await this.#dns(name, 'SRV');
    const targets = new Map<string, Server>();
    for (const each of answers) {
      if (each.type !== 'SRV') continue;
      const { target, port } = each.data;
      for (const { type, name: of, data: address } of additionals as readonly StringAnswer[]) {
        if ((type === 'A' || type === 'AAAA') && of === target) targets.set(`${address} ${port}`, { address, port });
      }
    }
    return [...targets.values()];
  }

  /** Returns the service's endpoints from its SRV, A and AAAA records. */
  async inDns({ name, protocol, endpoints }: CatalogInstance): Promise<readonly Endpoint[]> {
    // Keep only this instance's ports, because other instances with other ports or protocols can have the same service
    // name.
    const ports = new Set(endpoints.map(({ port }) => port));
    const found = (await this.srv(name)).filter(({ port }) => ports.has(port)).map((each) => ({ protocol, ...each }));
    for (const type of ['A', 'AAAA'] as const) {
      for (const record of (await this.#dns(name, type)).answers) {
        if (record.type === type) found.push({ protocol, address: record.data, port: endpoints[0]!.port });
      }
    }
    return found;
  }

  async explain(): Promise<readonly Explained[]> {
    return (JSON.parse(await this.#explain()) as { containers: readonly Explained[] }).containers;
  }
}
