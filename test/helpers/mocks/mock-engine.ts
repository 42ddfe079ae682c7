/**
 * A Docker engine in memory on a Unix socket, so that tests can give containers to the built agent without Docker.
 * It implements what the registrator reads: version, info, list, inspect, events and logs. Commands in containers
 * print `execOutput` and exit at once with `execExitCode`.
 */
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ContainerInspect, PortBinding } from '../../../src/base/interfaces/index.ts';

export interface MockContainer {
  readonly name: string;
  readonly image?: string;
  readonly labels?: Readonly<Record<string, string>>;
  /** Entries of the form `NAME=value`. */
  readonly env?: readonly string[];
  /**
   * Maps a container port (`80` or `53/udp`) to a host port (`8080` or `'127.0.0.1:8080'`). With null, the port is
   * exposed but not published.
   */
  readonly ports?: Readonly<Record<string, number | string | null>>;
  /** The default is `bridge`. */
  readonly network?: 'bridge' | 'host' | 'none';
  readonly stopSignal?: string;
  /** The log lines. A line that starts with `stderr:` is written to that stream, without the prefix. */
  readonly logs?: readonly string[];
  /** Whether the container has a terminal, so that its logs are not multiplexed. */
  readonly tty?: boolean;
  /** Replaces top-level fields of the inspect document. */
  readonly inspect?: Partial<ContainerInspect>;
}

export class MockEngine {
  readonly #directory = mkdtempSync(join(tmpdir(), 'portolan-engine-'));
  readonly #server = createServer((request, response) => this.#handle(request, response));
  readonly #containers = new Map<string, ContainerInspect>();
  readonly #subscribers = new Set<ServerResponse>();
  readonly #logs = new Map<string, Pick<MockContainer, 'logs' | 'tty'>>();
  #started = 0;
  id = 'mock-engine';
  execExitCode = 0;
  execOutput = '';
  /** Replaces the response to log requests. */
  onLogs: ((response: ServerResponse) => void) | undefined;
  readonly socketPath = join(this.#directory, 'docker.sock');
  /** The value for `DOCKER_HOST` or `-docker-host`. */
  readonly host = `unix://${this.socketPath}`;

  static async start(): Promise<MockEngine> {
    const engine = new MockEngine();
    await engine.listen();
    return engine;
  }

  /**
   * Creates the socket. After {@link stop}, this simulates a daemon that restarts while its containers keep running
   * (Docker's live restore).
   */
  async listen(): Promise<void> {
    await once(this.#server.listen(this.socketPath), 'listening');
  }

  /** Removes the socket and keeps the containers. */
  async stop(): Promise<void> {
    const closed = once(this.#server.close(), 'close');
    this.#server.closeAllConnections();
    await closed;
  }

  /** Starts a container and returns its ID. */
  run(container: MockContainer): string {
    if (this.#find(container.name) !== undefined) throw new Error(`the name ${container.name} is in use`);
    const id = createHash('sha256')
      .update(`${this.id}:${this.#started++}:${container.name}`)
      .digest('hex');
    const inspect = inspectDocument(id, container);
    this.#containers.set(id, inspect);
    this.#logs.set(id, container);
    this.#emit('start', inspect);
    return id;
  }

  /** Stops and removes a container, given by name or ID. */
  remove(reference: string): void {
    const inspect = this.#find(reference);
    if (inspect === undefined) throw new Error(`there is no container ${reference}`);
    this.#containers.delete(inspect.Id);
    this.#logs.delete(inspect.Id);
    this.#emit('die', inspect, { exitCode: '0' });
    this.#emit('destroy', inspect);
  }

  /** Ends the program of a container by itself, and keeps the container. */
  exit(reference: string, exitCode: number): void {
    const inspect = this.#find(reference);
    if (inspect === undefined) throw new Error(`there is no container ${reference}`);
    const state = { Status: 'exited', Running: false, ExitCode: exitCode, FinishedAt: new Date().toISOString() };
    this.#containers.set(inspect.Id, { ...inspect, State: { ...inspect.State, ...state } });
    this.#emit('die', inspect, { exitCode: String(exitCode) });
  }

  setPaused(reference: string, isPaused: boolean): void {
    const inspect = this.#find(reference);
    if (inspect === undefined) throw new Error(`there is no container ${reference}`);
    const state = { ...inspect.State, Status: isPaused ? 'paused' : 'running', Paused: isPaused };
    this.#containers.set(inspect.Id, { ...inspect, State: state });
    this.#emit(isPaused ? 'pause' : 'unpause', inspect);
  }

  /** Emits the `kill` event for a signal, and leaves the container running. */
  kill(reference: string, signal: number): void {
    const inspect = this.#find(reference);
    if (inspect === undefined) throw new Error(`there is no container ${reference}`);
    this.#emit('kill', inspect, { signal: String(signal) });
  }

  /** Starts a new run of the container. The `die` event is omitted, as if it had been lost. */
  restart(reference: string): void {
    const inspect = this.#find(reference);
    if (inspect === undefined) throw new Error(`there is no container ${reference}`);
    this.#containers.set(inspect.Id, { ...inspect, State: { ...inspect.State, StartedAt: new Date().toISOString() } });
    this.#emit('start', inspect);
  }

  /** Starts a new run of the container with other host ports. */
  republish(reference: string, Ports: Readonly<Record<string, readonly PortBinding[]>>): void {
    const inspect = this.#find(reference);
    if (inspect === undefined) throw new Error(`there is no container ${reference}`);
    this.#containers.set(inspect.Id, { ...inspect, NetworkSettings: { ...inspect.NetworkSettings, Ports } });
    this.restart(reference);
  }

  rename(reference: string, name: string): void {
    const inspect = this.#find(reference);
    if (inspect === undefined) throw new Error(`there is no container ${reference}`);
    const renamed = { ...inspect, Name: `/${name}` };
    this.#containers.set(inspect.Id, renamed);
    this.#emit('rename', renamed);
  }

  removeAll(): void {
    for (const id of this.#containers.keys()) this.remove(id);
  }

  async close(): Promise<void> {
    await this.stop();
    rmSync(this.#directory, { recursive: true, force: true });
  }

  #find(reference: string): ContainerInspect | undefined {
    return (
      this.#containers.get(reference) ?? [...this.#containers.values()].find(({ Name }) => Name === `/${reference}`)
    );
  }

  #emit(action: string, inspect: ContainerInspect, attributes: Readonly<Record<string, string>> = {}): void {
    const nowMs = Date.now();
    const event = JSON.stringify({
      Type: 'container',
      Action: action,
      Actor: {
        ID: inspect.Id,
        Attributes: {
          ...inspect.Config?.Labels,
          name: inspect.Name?.slice(1),
          image: inspect.Config?.Image,
          ...attributes,
        },
      },
      time: Math.floor(nowMs / 1000),
    });
    // The time in nanoseconds is too large for a JavaScript number, so it is appended to the JSON as text.
    const line = `${event.slice(0, -1)},"timeNano":${nowMs}000000}\n`;
    for (const subscriber of this.#subscribers) subscriber.write(line);
  }

  #handle(request: IncomingMessage, response: ServerResponse): void {
    const path = (request.url ?? '').replace(/^\/v\d+\.\d+/, '').split('?')[0]!;
    response.setHeader('Content-Type', 'application/json');
    if (path === '/events') {
      this.#subscribers.add(response);
      response.on('close', () => this.#subscribers.delete(response));
      response.flushHeaders();
      return;
    }
    const logged = this.#logs.get(this.#find(/^\/containers\/([^/]+)\/logs$/.exec(path)?.[1] ?? '')?.Id ?? '');
    if (logged !== undefined) {
      if (this.onLogs === undefined) response.end(logBody(logged, Number(/tail=(\d+)/.exec(request.url!)?.[1])));
      else this.onLogs(response);
      return;
    }
    const [, container = '', action] = /^\/containers\/([^/]+)\/(exec)$/.exec(path) ?? [];
    if (this.#find(container) !== undefined || path === '/exec/mock/start') {
      response.statusCode = action === 'exec' ? 201 : 200;
      response.end(action === 'exec' ? '{"Id":"mock"}' : outputFrame(this.execOutput));
      return;
    }
    const body = this.#read(path);
    response.statusCode = body === undefined ? 404 : 200;
    response.end(JSON.stringify(body ?? { message: `No such container or route: ${path}` }));
  }

  #read(path: string): unknown {
    if (path === '/version') return { Version: '28.5.2', ApiVersion: '1.51', MinAPIVersion: '1.24' };
    if (path === '/exec/mock/json') return { Running: false, ExitCode: this.execExitCode };
    if (path === '/info') return { ID: this.id, Name: 'mock-host', ServerVersion: '28.5.2' };
    if (path === '/containers/json') {
      return [...this.#containers.values()].map(({ Id, Name, Config, State }) => ({
        Id,
        Names: [Name],
        Image: Config?.Image,
        State: State?.Status,
        Labels: Config?.Labels,
      }));
    }
    const reference = /^\/containers\/([^/]+)\/json$/.exec(path)?.[1];
    return reference === undefined ? undefined : this.#find(decodeURIComponent(reference));
  }
}

function outputFrame(text: string): Buffer {
  const header = Buffer.from([1, 0, 0, 0, 0, 0, 0, 0]);
  header.writeUInt32BE(Buffer.byteLength(text), 4);
  return text === '' ? Buffer.alloc(0) : Buffer.concat([header, Buffer.from(text)]);
}

function logBody({ logs = [], tty = false }: Pick<MockContainer, 'logs' | 'tty'>, tail: number): Buffer {
  const messages = (tail === 0 ? [] : logs.slice(-tail)).map((line) => {
    const payload = Buffer.from(`${new Date().toISOString()} ${line.replace(/^stderr:/, '')}${tty ? '\r' : ''}\n`);
    if (tty) return payload;
    const header = Buffer.from([line.startsWith('stderr:') ? 2 : 1, 0, 0, 0, 0, 0, 0, 0]);
    header.writeUInt32BE(payload.length, 4);
    return Buffer.concat([header, payload]);
  });
  return Buffer.concat(messages);
}

export function inspectDocument(id: string, container: MockContainer): ContainerInspect {
  const { name, image = 'acme/app:1', labels = {}, env = [], network = 'bridge' } = container;
  const ports = Object.entries(container.ports ?? {}).map(
    ([port, published]) => [port.includes('/') ? port : `${port}/tcp`, bindingsOf(published)] as const,
  );
  const now = new Date().toISOString();
  return {
    Id: id,
    Name: `/${name}`,
    Created: now,
    Image: `sha256:${'0'.repeat(64)}`,
    State: { Status: 'running', Running: true, Pid: 1, StartedAt: now },
    Config: {
      Hostname: name,
      Image: image,
      Env: env,
      Labels: labels,
      ...(container.stopSignal === undefined ? {} : { StopSignal: container.stopSignal }),
      ExposedPorts: Object.fromEntries(ports.map(([port]) => [port, {}])),
    },
    HostConfig: {
      NetworkMode: network,
      PortBindings: Object.fromEntries(ports.filter(([, bindings]) => bindings !== null)),
    },
    NetworkSettings: {
      Ports: network === 'bridge' ? Object.fromEntries(ports) : {},
      Networks: { [network]: { IPAddress: network === 'bridge' ? '172.17.0.2' : '' } },
    },
    ...container.inspect,
  };
}

function bindingsOf(published: number | string | null): PortBinding[] | null {
  if (published === null) return null;
  const text = String(published);
  const colon = text.lastIndexOf(':');
  return [{ HostIp: colon < 0 ? '0.0.0.0' : text.slice(0, colon), HostPort: text.slice(colon + 1) }];
}
