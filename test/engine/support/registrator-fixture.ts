/**
 * Runs an engine and an agent that registers its containers. Services are returned without the `portolan-*` ownership
 * metadata and without the host name in their IDs, so that tests can compare them with short expected values.
 */
import { execFile } from 'node:child_process';
import { connect } from 'node:net';
import { resolve } from 'node:path';
import { promisify } from 'node:util';
import { decode, streamEncode } from 'dns-packet';
import type { HealthCheck } from '../../../src/base/model/index.ts';
import type { RegistratorView } from '../../../src/http/index.ts';
import { withCheckDetails } from '../../../src/views/index.ts';
import { AgentProcess } from '../../helpers/agents/agent-process.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { startEngine, type TestEngine } from '../../helpers/engine/dockerd.ts';

export const bundle = resolve(import.meta.dirname, '../../../dist/portolan.js');
/** The host name that starts every default service ID in these tests. */
export const hostName = 'reghost';
/** The time for the agent to reach the expected state on a busy machine, in ms. */
const settleLimitMs = 20_000;
const dnsLimitMs = 15_000;
const ownershipKeys = /^(external-source|portolan-.*)$/;

export interface ObservedService {
  /** The ID without the prefix `reghost:<container>:`. */
  readonly id: string;
  readonly name: string;
  readonly address: string;
  readonly port: number;
  readonly tags: readonly string[];
  readonly meta: Readonly<Record<string, string>>;
  readonly lanV6: { readonly Address: string; readonly Port: number } | undefined;
}

export interface ObservedCheck {
  readonly type: string;
  readonly status: string;
  readonly output: string;
}

interface AgentService {
  readonly ID: string;
  readonly Service: string;
  readonly Address: string;
  readonly Port: number;
  readonly Tags: readonly string[];
  readonly Meta: Readonly<Record<string, string>>;
  readonly TaggedAddresses?: Readonly<Record<string, { readonly Address: string; readonly Port: number }>>;
}

/** One container of `portolan registrator explain -format=json`. */
export interface Explained {
  readonly id: string;
  readonly name: string;
  readonly state: string;
  readonly compose?: { readonly project: string; readonly service: string };
  readonly services: readonly {
    readonly id: string;
    readonly name: string;
    readonly address: string;
    readonly port: number;
    readonly tags: readonly string[];
    readonly decisions: readonly { readonly what: string; readonly value: string; readonly because: string }[];
  }[];
  readonly skipped: readonly { readonly port: string; readonly reason: string; readonly hint: string }[];
  readonly notes: readonly string[];
}

export class RegistratorFixture {
  readonly engine: TestEngine;
  readonly agent: AgentProcess;
  readonly #dnsPort: number;

  /** @param block Additional lines for the `registrator` block of the configuration. */
  static async start(
    ports: { readonly http: number; readonly dns: number },
    block = '',
    args: readonly string[] = [],
  ): Promise<RegistratorFixture> {
    const engine = await startEngine({ own: true });
    const agent = new AgentProcess({
      ports,
      address: engine.hostAddress,
      netns: engine.netns,
      env: { DOCKER_HOST: engine.host },
      args: [
        `-advertise=${engine.hostAddress}`,
        `-hcl=registrator { hostname = "${hostName}" ${block} }`,
        '-enable-script-checks',
        ...args,
      ],
    });
    const fixture = new RegistratorFixture(engine, agent, ports.dns);
    try {
      await agent.start();
    } catch (error) {
      await fixture.close();
      throw error;
    }
    return fixture;
  }

  private constructor(engine: TestEngine, agent: AgentProcess, dnsPort: number) {
    this.engine = engine;
    this.agent = agent;
    this.#dnsPort = dnsPort;
  }

  async close(): Promise<void> {
    await this.agent.close();
    await this.engine.close();
  }

  /** Returns the agent's services that one container owns, sorted by ID. */
  async services(container: { readonly id: string; readonly name: string }): Promise<readonly ObservedService[]> {
    return servicesOwnedBy((await this.agent.get('/v1/agent/services')).json, container);
  }

  /** Returns the catalog's services that one container owns, sorted by ID. */
  async inCatalog(container: { readonly id: string; readonly name: string }): Promise<readonly ObservedService[]> {
    const { json } = await this.agent.get('/v1/agent/self');
    const node = (json as { Config: { NodeName: string } }).Config.NodeName;
    const { json: found } = await this.agent.get(`/v1/catalog/node/${node}`);
    return servicesOwnedBy((found as { Services: unknown } | null)?.Services ?? {}, container);
  }

  async checks(serviceId: string): Promise<readonly ObservedCheck[]> {
    const { json } = await this.agent.get('/v1/agent/checks');
    const own = Object.values(json as Record<string, HealthCheck>).filter(({ ServiceID }) => ServiceID === serviceId);
    // Only the registration details have what a failed command has printed.
    const hasFailedCommand = own.some(
      ({ Type, Status }) => ['docker', 'script'].includes(Type) && Status !== 'passing',
    );
    const view = hasFailedCommand
      ? ((await this.agent.get('/v1/agent/registrator')).json as RegistratorView)
      : undefined;
    return withCheckDetails(own, view?.checks).map(({ Type, Status, Output }) => ({
      type: Type,
      status: Status,
      output: Output,
    }));
  }

  /** Returns the `address:port` of every instance in DNS. It uses TCP to avoid truncation. */
  async inDns(service: string): Promise<readonly string[]> {
    const query = streamEncode({
      type: 'query',
      id: 7,
      questions: [{ type: 'SRV', name: `${service}.service.consul` }],
    });
    const response = await queryTcp(this.agent.address, this.#dnsPort, query);
    const { answers = [], additionals = [] } = decode(response);
    const endpoints = answers.flatMap((each) => {
      if (each.type !== 'SRV') return [];
      const { target, port } = each.data;
      return additionals.flatMap((record) =>
        (record.type === 'A' || record.type === 'AAAA') && record.name === target ? [`${record.data}:${port}`] : [],
      );
    });
    return [...new Set(endpoints)];
  }

  /** Polls until the value satisfies `good`. On timeout, returns the last value so that the assertion can show it. */
  async settled<T>(read: () => Promise<T>, good: (value: T) => boolean, limitMs = settleLimitMs): Promise<T> {
    let last = await read();
    const end = performance.now() + limitMs;
    while (!good(last) && performance.now() < end) {
      await new Promise((done) => setTimeout(done, 50));
      last = await read();
    }
    return last;
  }

  /** Waits until the container has exactly `count` services. */
  instances(
    container: { readonly id: string; readonly name: string },
    count: number,
  ): Promise<readonly ObservedService[]> {
    return waitUntil(
      () => `${count} services of ${container.name}\n${this.agent.log.slice(-3000)}`,
      async () => {
        const found = await this.services(container);
        return found.length === count && found;
      },
      settleLimitMs,
    );
  }

  async run(name: string, ...args: readonly string[]): Promise<{ readonly id: string; readonly name: string }> {
    return { id: await this.engine.run('--name', name, ...args), name };
  }

  /** Runs `portolan registrator explain` against the engine. */
  async explain(...args: readonly string[]): Promise<readonly Explained[]> {
    const { containers } = JSON.parse(await this.explainText('-format=json', ...args)) as { containers: Explained[] };
    return containers;
  }

  async explainText(...args: readonly string[]): Promise<string> {
    const { stdout } = await promisify(execFile)(
      process.execPath,
      [
        bundle,
        'registrator',
        'explain',
        `-hostname=${hostName}`,
        `-advertise=${this.engine.hostAddress}`,
        '-script-checks',
        ...args,
      ],
      { env: { ...process.env, DOCKER_HOST: this.engine.host }, maxBuffer: 16 << 20 },
    );
    return stdout;
  }
}

/** Selects the services whose ownership metadata names the container. */
function servicesOwnedBy(
  services: unknown,
  container: { readonly id: string; readonly name: string },
): ObservedService[] {
  return Object.values(services as Record<string, AgentService>)
    .filter(({ Meta }) => Meta?.['portolan-container'] === container.id)
    .map(({ ID, Service, Address, Port, Tags, Meta, TaggedAddresses }) => ({
      id: shortServiceId(ID, container.name),
      name: Service,
      address: Address,
      port: Port,
      tags: Tags,
      meta: Object.fromEntries(Object.entries(Meta).filter(([key]) => !ownershipKeys.test(key))),
      lanV6: Address.includes(':') ? undefined : TaggedAddresses?.['lan_ipv6'],
    }))
    .sort((a, b) => (a.id < b.id ? -1 : 1));
}

function shortServiceId(id: string, container: string): string {
  const prefix = `${hostName}:${container}:`;
  return id.startsWith(prefix) ? id.slice(prefix.length) : id;
}

function queryTcp(host: string, port: number, query: Uint8Array): Promise<Buffer> {
  return new Promise((done, fail) => {
    const socket = connect({ host, port }, () => socket.write(query));
    let got = Buffer.alloc(0);
    socket.setTimeout(dnsLimitMs, () => socket.destroy(new Error(`no DNS answer from ${host}:${port}`)));
    socket.on('error', fail);
    socket.on('data', (chunk: Buffer) => {
      got = Buffer.concat([got, chunk]);
      if (got.length < 2 || got.length < 2 + got.readUInt16BE(0)) return;
      socket.end();
      done(got.subarray(2, 2 + got.readUInt16BE(0)));
    });
  });
}
