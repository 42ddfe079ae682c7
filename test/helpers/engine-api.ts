/**
 * A small client of the Engine API, for requests that tests send often. Each start of the Docker CLI costs about 75 ms
 * of CPU time, and `docker compose` several times as much, so polling with them would slow down the programs under
 * test.
 */
import { type Agent, type IncomingMessage, request } from 'node:http';
import { buffer } from 'node:stream/consumers';

/** The size of the header of each frame of container output, in bytes. Its last four bytes are the payload size. */
const frameHeaderBytes = 8;
const stdoutStream = 1;

interface ContainerInspect {
  readonly RestartCount: number;
  readonly State: { readonly Status: string; readonly Running: boolean; readonly Health?: { readonly Status: string } };
  readonly NetworkSettings: {
    readonly Ports: Readonly<
      Record<string, readonly { readonly HostIp: string; readonly HostPort: string }[] | null>
    > | null;
    readonly Networks: Readonly<Record<string, { readonly IPAddress: string }>>;
  };
}

export interface LifecycleEvent {
  readonly id: string;
  readonly action: 'start' | 'die';
  /** The engine's timestamp of the event, in ms since the Unix epoch. */
  readonly atMs: number;
}

interface ContainerSpec {
  readonly image: string;
  readonly labels?: Readonly<Record<string, string>>;
  /** Publishes this TCP port on a port of the engine's choice. */
  readonly publish?: number;
}

export class EngineApi {
  readonly #host: string;
  readonly #agent: Agent | false;

  /**
   * @param host The engine's address. Only `unix://` addresses are supported.
   * @param agent A keep-alive agent. Without one, each request opens its own connection.
   */
  constructor(host: string, agent?: Agent) {
    this.#host = host;
    this.#agent = agent ?? false;
  }

  async create({ image, labels = {}, publish }: ContainerSpec): Promise<string> {
    const port = `${publish}/tcp`;
    const published = { ExposedPorts: { [port]: {} }, HostConfig: { PortBindings: { [port]: [{ HostPort: '' }] } } };
    const options = { Image: image, Labels: labels, StopSignal: 'SIGKILL', ...(publish !== undefined && published) };
    return (await this.#json<{ Id: string }>('POST', '/containers/create', options)).Id;
  }

  /** Creates a container from the complete body of the request, and returns its ID. */
  async createNamed(name: string, body: object): Promise<string> {
    return (await this.#json<{ Id: string }>('POST', `/containers/create?name=${name}`, body)).Id;
  }

  async start(container: string): Promise<void> {
    await this.#send('POST', `/containers/${container}/start`);
  }

  /** Stops the container gracefully. It succeeds if the container has already stopped. */
  async stop(container: string, timeoutS: number): Promise<void> {
    await this.#send('POST', `/containers/${container}/stop?t=${timeoutS}`, undefined, 304);
  }

  /** Resolves as soon as the container is not running. */
  async wait(container: string): Promise<void> {
    await this.#send('POST', `/containers/${container}/wait`);
  }

  async kill(container: string): Promise<void> {
    await this.#send('POST', `/containers/${container}/kill`);
  }

  /** Removes the container even if it is running. It succeeds if the container does not exist. */
  async remove(container: string): Promise<void> {
    await this.#send('DELETE', `/containers/${container}?force=1&v=1`, undefined, 404);
  }

  async isRunning(container: string): Promise<boolean> {
    return (await this.inspect(container)).State.Running;
  }

  inspect(container: string): Promise<ContainerInspect> {
    return this.#json('GET', `/containers/${container}/json`);
  }

  /** Returns the trimmed stdout and stderr of a container that has no terminal. */
  async logs(container: string): Promise<string> {
    return splitOutput(await this.#send('GET', `/containers/${container}/logs?stdout=1&stderr=1`)).all;
  }

  /** Creates an exec without starting it, and returns its ID. */
  async createExec(container: string, body: object): Promise<string> {
    return (await this.#json<{ Id: string }>('POST', `/containers/${container}/exec`, body)).Id;
  }

  /**
   * Runs a command in a container and returns its trimmed stdout. If the command fails, the error contains its stdout
   * and stderr.
   */
  async exec(container: string, command: readonly string[], env: readonly string[] = []): Promise<string> {
    const options = { Cmd: command, Env: env, AttachStdout: true, AttachStderr: true };
    const Id = await this.createExec(container, options);
    const { stdout, all } = splitOutput(await this.#send('POST', `/exec/${Id}/start`, {}));
    const { ExitCode } = await this.#json<{ ExitCode: number | null }>('GET', `/exec/${Id}/json`);
    if (ExitCode !== 0) throw new Error(`${command.join(' ')} exited with code ${ExitCode} in ${container}\n${all}`);
    return stdout;
  }

  /**
   * Kills and removes all containers, and returns how many there were. Errors are ignored, because the engine rejects
   * the removal of a container that is already being removed.
   */
  async removeContainers(): Promise<number> {
    const containers = await this.#json<readonly { Id: string }[]>('GET', '/containers/json?all=1');
    await Promise.allSettled(containers.map(({ Id }) => this.remove(Id)));
    return containers.length;
  }

  /** Rejects unless the daemon responds. */
  async ping(): Promise<void> {
    await this.#send('GET', '/version');
  }

  /**
   * Calls `onEvent` for each container start and exit.
   * @returns a promise that resolves when the event stream is established. Its value is a function that closes the
   * stream.
   */
  follow(onEvent: (event: LifecycleEvent) => void): Promise<() => void> {
    const filters = encodeURIComponent(JSON.stringify({ type: ['container'], event: ['start', 'die'] }));
    return new Promise((resolve, reject) => {
      const stream = request(
        { socketPath: this.#socketPath, agent: false, path: `/events?filters=${filters}` },
        (response) => {
          let rest = '';
          response.setEncoding('utf8');
          response.on('error', () => undefined);
          response.on('data', (chunk: string) => {
            const lines = (rest + chunk).split('\n');
            rest = lines.pop() ?? '';
            for (const line of lines) {
              const id = /"ID":"([0-9a-f]{64})"/.exec(line)?.[1];
              const nanoseconds = /"timeNano":(\d+)/.exec(line)?.[1];
              const action = line.includes('"Action":"start"') ? 'start' : 'die';
              if (id !== undefined && nanoseconds !== undefined) {
                onEvent({ id, action, atMs: Number(nanoseconds) / 1e6 });
              }
            }
          });
          resolve(() => stream.destroy());
        },
      );
      stream.on('error', reject);
      stream.end();
    });
  }

  get #socketPath(): string {
    if (!this.#host.startsWith('unix://')) throw new Error(`expected a unix:// address of the engine: ${this.#host}`);
    return this.#host.slice('unix://'.length);
  }

  async #json<T>(method: string, path: string, body?: object): Promise<T> {
    return JSON.parse((await this.#send(method, path, body)).toString()) as T;
  }

  async #send(method: string, path: string, body?: object, toleratedStatus?: number): Promise<Buffer> {
    const target = { socketPath: this.#socketPath, agent: this.#agent };
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      request({ ...target, method, path, headers: { 'Content-Type': 'application/json' } }, resolve)
        .on('error', reject)
        .end(JSON.stringify(body));
    });
    const bytes = await buffer(response);
    const { statusCode = 0 } = response;
    if (statusCode >= 300 && statusCode !== toleratedStatus)
      throw new Error(`${method} ${path} returned HTTP ${statusCode}: ${bytes.toString()}`);
    return bytes;
  }
}

function splitOutput(frames: Buffer): { readonly stdout: string; readonly all: string } {
  const stdout: Buffer[] = [];
  const all: Buffer[] = [];
  for (let at = 0; at < frames.length;) {
    const end = at + frameHeaderBytes + frames.readUInt32BE(at + 4);
    const payload = frames.subarray(at + frameHeaderBytes, end);
    if (frames[at] === stdoutStream) stdout.push(payload);
    all.push(payload);
    at = end;
  }
  return { stdout: Buffer.concat(stdout).toString().trim(), all: Buffer.concat(all).toString().trim() };
}
