/**
 * Sets up an isolated engine for matrix.test.ts. The containers of `rows` and the containerized agents form one Compose
 * project, and the other agents run as host processes. Clients run on the engine's host, on a second host and in one
 * container per network.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { waitUntil } from '../../helpers/wait.ts';
import { NamespaceClient } from '../support/namespace-client.ts';
import { BuildEngine } from '../../helpers/engine/images/base-images.ts';
import { defaultPorts, HostAgent, portsFrom } from '../support/host-agent.ts';
import { bundle } from '../support/registrator-fixture.ts';
import { Lan } from '../support/lan.ts';
import { AgentObserver } from '../support/agent-observer.ts';
import { type AgentTitle, type Placement, placements } from './agents.ts';
import { startEcsTask } from './ecs-task.ts';
import { networks, routedSubnet, rows, taskAddress, type ClientNetwork } from './rows.ts';
import { startSwarmService } from './swarm.ts';

const project = 'staging';
/** The timeout for seven agents that start concurrently on two busy CPUs, in ms. */
const agentsLimitMs = 60_000;

/**
 * A Node.js script that serves both TCP and UDP, because busybox has no such server. It takes the same arguments as the
 * `serve` script of the test images.
 */
const serveBoth = `
  const [name, ...ports] = process.argv.slice(1);
  for (const port of ports) {
    const [number, protocol] = port.split('/');
    if (protocol === 'udp') {
      const socket = require('dgram').createSocket('udp4');
      socket.on('message', (_, from) => socket.send(name + ':' + port, from.port, from.address)).bind(+number);
    } else require('http').createServer((_, response) => response.end(name + ':' + port)).listen(+number);
  }`;

export class MatrixEnvironment {
  readonly build: BuildEngine;
  readonly observers = new Map<AgentTitle, AgentObserver>();
  readonly #lan: Lan;
  readonly #dir: string;
  readonly #hostAgents: HostAgent[] = [];
  readonly #clients = new Map<ClientNetwork, Promise<NamespaceClient>>();
  readonly #ids = new Map<string, string>();
  #ecsAgent: ChildProcess | undefined;
  #remoteClient: ChildProcess | undefined;

  static async start(): Promise<MatrixEnvironment> {
    const build = await BuildEngine.start({ kind: 'docker-28', agentImage: 'cached' });
    const environment = new MatrixEnvironment(
      build,
      await Lan.connect(build.engine),
      await mkdtemp(join(tmpdir(), 'portolan-matrix-')),
    );
    try {
      await environment.#startContainers();
      await environment.#startAgents();
    } catch (error) {
      await environment.close();
      throw error;
    }
    return environment;
  }

  private constructor(build: BuildEngine, lan: Lan, dir: string) {
    this.build = build;
    this.#lan = lan;
    this.#dir = dir;
  }

  async #startContainers(): Promise<void> {
    const { engine } = this.build;
    const file = join(this.#dir, 'compose.json');
    const services = this.#composeServices();
    const agents = await this.#composeAgents();
    const text = JSON.stringify({ services: { ...services, ...agents }, networks })
      .replaceAll('$HOST6', engine.hostAddressV6)
      .replaceAll('$HOST', engine.hostAddress)
      .replaceAll('$INTERFACE', engine.hostInterface)
      .replaceAll('$LAN', engine.hostAddress.replace(/\.\d+$/, ''));
    await writeFile(file, text);
    const compose = ['compose', '--progress', 'quiet', '-p', project, '-f', file];
    const up = [...compose, 'up', '-d'];
    const oneOffs = rows.filter(({ oneOff }) => oneOff).map(({ name }) => name);
    await this.build.cli([...up, ...Object.keys(services).filter((name) => !oneOffs.includes(name))]);
    for (const name of oneOffs) await this.build.cli([...compose, 'run', '-d', '--name', containerName(name), name]);
    const list = await engine.docker('ps', '-a', '--no-trunc', '--format', '{{.Names}} {{.ID}}');
    for (const line of list.split('\n')) this.#ids.set(...(line.split(' ') as [string, string]));
    this.#ecsAgent = await startEcsTask(engine, this.#lan, {
      pause: containerName('pause-awsvpc'),
      container: this.idOf('awsvpc'),
      address: taskAddress,
    });
    await this.#lan.addRoute(routedSubnet, engine.hostAddress);
    await this.build.cli([...up, ...Object.keys(agents)]);
  }

  #composeServices(): Readonly<Record<string, unknown>> {
    const services: Record<string, unknown> = {};
    for (const { name, listens, compose, sidecars: beside = {} } of rows) {
      const udp = listens.some((port) => String(port).endsWith('/udp'));
      services[name] = {
        image: udp ? 'node:26-bookworm-slim' : 'acme/plain',
        command: [...(udp ? ['node', '-e', serveBoth] : ['serve']), name, ...listens.map(String)],
        ...compose,
        labels: { SERVICE_NAME: name, ...(compose['labels'] as object | undefined) },
      };
      for (const [other, more] of Object.entries(beside)) services[other] = { image: 'acme/plain', ...more };
    }
    for (const network of [...Object.keys(networks), 'bridge']) {
      services[`ask-${network}`] = {
        image: 'acme/plain',
        ...(network === 'bridge' ? { network_mode: 'bridge' } : { networks: [network] }),
      };
    }
    return services;
  }

  async #composeAgents(): Promise<Readonly<Record<string, unknown>>> {
    const services: Record<string, unknown> = {};
    for (const [title, placement] of Object.entries(placements) as [AgentTitle, Placement][]) {
      if (placement.on !== 'engine') continue;
      services[serviceName(title)] = {
        image: 'portolan',
        command: ['agent', '-dev', '-client', '0.0.0.0', ...portsOf(placement).args],
        group_add: [await this.build.socketGroup()],
        volumes: [`${this.build.socket}:/var/run/docker.sock`],
        // The health check is disabled to save CPU time, because each probe would start a Node.js process.
        healthcheck: { disable: true },
        ...placement.compose,
      };
    }
    return services;
  }

  async #startAgents(): Promise<void> {
    const namespaceClient = await this.client('host');
    for (const [title, placement] of Object.entries(placements) as [AgentTitle, Placement][]) {
      if (placement.on === 'host') {
        const agent = await HostAgent.start(this.build, placement);
        this.#hostAgents.push(agent);
        this.observers.set(title, AgentObserver.onHost(namespaceClient, agent));
      } else {
        const { ports } = portsOf(placement);
        const container = containerName(serviceName(title));
        this.observers.set(title, await AgentObserver.inContainer(namespaceClient, this.build, container, ports));
      }
    }
    await Promise.all([...this.observers.values()].map((observer) => observer.waitForLeader(agentsLimitMs)));
  }

  /** Starts a swarm service with the default publish mode, which uses the routing mesh on every node. */
  async startSwarmService(name: string, port: number): Promise<void> {
    this.#ids.set(containerName(name), await startSwarmService(this.build.engine, name, port));
    // The engine lists the task as running before its web server listens and the routing mesh forwards to it.
    const client = await this.client('host');
    const endpoint = { protocol: 'tcp', address: this.build.engine.hostAddress, port } as const;
    await waitUntil('the routing mesh', async () => (await client.probe(endpoint)) === `${name}:80`);
  }

  /**
   * Starts a client agent on the second host, with its HTTP API on port 8500. It joins the cluster through `gossipPort`
   * on the engine's host.
   */
  startRemoteClient(gossipPort: number): void {
    const join = `-retry-join=${this.build.engine.hostAddress}:${gossipPort}`;
    const bind = `-bind=${this.build.engine.hostAddress.replace(/\d+$/, '1')}`;
    const agent = [bundle, 'agent', '-node=remote', `-data-dir=${this.#dir}/remote`, bind, join, '-retry-interval=1s'];
    this.#remoteClient = spawn('nsenter', [`--net=${this.#lan.otherHost}`, process.execPath, ...agent], {
      stdio: 'ignore',
    });
  }

  /**
   * Replaces the host's IPv4 address with a public one, and starts a new agent on the host. Docker's bridges keep their
   * private addresses.
   */
  async moveToPublicAddress(address: string): Promise<AgentObserver> {
    await this.#lan.renumber(this.build.engine, address);
    const agent = await HostAgent.start(this.build, { firstPort: 21_800 });
    this.#hostAgents.push(agent);
    const observer = AgentObserver.onHost(await this.client('host'), agent);
    await observer.waitForLeader(agentsLimitMs);
    return observer;
  }

  client(where: ClientNetwork): Promise<NamespaceClient> {
    const known = this.#clients.get(where);
    if (known) return known;
    const { engine } = this.build;
    const namespaceClient =
      where === 'host'
        ? Promise.resolve(new NamespaceClient(engine.netns))
        : where === 'other host'
          ? Promise.resolve(new NamespaceClient(this.#lan.otherHost))
          : NamespaceClient.in(engine, containerName(`ask-${where}`));
    this.#clients.set(where, namespaceClient);
    return namespaceClient;
  }

  /** Returns the container ID of a service in the Compose file. */
  idOf(service: string): string {
    return this.#ids.get(containerName(service))!;
  }

  async close(): Promise<void> {
    for (const namespaceClient of this.#clients.values()) await (await namespaceClient.catch(() => undefined))?.close();
    for (const agent of this.#hostAgents) await agent.close();
    this.#ecsAgent?.kill();
    this.#remoteClient?.kill('SIGKILL');
    // The LAN is closed first, because its name comes from the engine's slot, which another test may take next.
    await this.#lan.close();
    await this.build.engine.close();
    await rm(this.#dir, { recursive: true, force: true });
  }
}

function portsOf({ firstPort }: Placement): ReturnType<typeof portsFrom> {
  return firstPort === undefined ? { ports: defaultPorts, args: [] } : portsFrom(firstPort);
}

function serviceName(title: AgentTitle): string {
  return `agent-${Object.keys(placements).indexOf(title)}`;
}

function containerName(service: string): string {
  return `${project}-${service}-1`;
}
