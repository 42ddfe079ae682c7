/** A container whose server has one port, and therefore one service, for each kind of check. */
import { realpathSync } from 'node:fs';
import { get, type IncomingMessage } from 'node:http';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import type { TestEngine } from '../../helpers/engine/dockerd.ts';
import { withPrograms } from '../../helpers/engine/images/busybox-images.ts';
import { call, type Protocol, requestPage } from './calls.ts';

/** Commands run less often than network checks, because each exec costs much CPU time. */
export const commandIntervalMs = 4_000;
const networkIntervalMs = 2_000;
/** It must be long enough for a healthy server on a busy machine, and the test waits for it once. */
const checkTimeout = '12s';
const probe = '/bin/wget -qO- http://127.0.0.1:81/';

interface Kind {
  readonly protocol: Protocol;
  /** The labels of its port, without the prefix `SERVICE_<port>_`. */
  readonly labels: readonly string[];
}

const kinds = {
  none: { protocol: 'http', labels: ['CHECK_TCP=false'] },
  tcp: { protocol: 'http', labels: ['CHECK_TCP=true'] },
  default: { protocol: 'http', labels: [] },
  udp: { protocol: 'udp', labels: ['CHECK_UDP=true'] },
  http: { protocol: 'http', labels: ['CHECK_HTTP=/'] },
  grpc: { protocol: 'grpc', labels: ['CHECK_GRPC=true'] },
  command: { protocol: 'http', labels: [`CHECK_DOCKER=${probe}`, `CHECK_INTERVAL=${commandIntervalMs}ms`] },
  healthcheck: { protocol: 'http', labels: ['CHECK_HEALTH=true'] },
} as const satisfies Record<string, Kind>;

export type CheckKind = keyof typeof kinds;
const checkKinds = Object.keys(kinds) as readonly CheckKind[];

const containerPortOf = (kind: CheckKind): number => 81 + checkKinds.indexOf(kind);

interface ContainerOptions {
  /** It makes the container's name and host ports unique. */
  readonly index: number;
  readonly kinds?: readonly CheckKind[];
  /** Whether the server at once closes all connections except those of the test. */
  readonly closesAtOnce?: boolean;
}

export class CheckedContainer {
  readonly kinds: readonly CheckKind[];
  readonly #engine: TestEngine;
  readonly #index: number;
  #id = '';
  #pid = 0;

  private constructor(engine: TestEngine, options: ContainerOptions) {
    this.#engine = engine;
    this.#index = options.index;
    this.kinds = options.kinds ?? checkKinds;
  }

  static async start(engine: TestEngine, options: ContainerOptions): Promise<CheckedContainer> {
    const container = new CheckedContainer(engine, options);
    await container.#run(options.closesAtOnce === true);
    return container;
  }

  serviceName(kind: CheckKind): string {
    return `server${this.#index}-${kind}`;
  }

  call(kind: CheckKind): Promise<boolean> {
    return call(kinds[kind].protocol, this.#engine.hostAddress, this.#hostPort(kind));
  }

  /** Makes the server fail. The container keeps running, except after `crash`. */
  async fail(how: 'exit' | 'crash' | 'hang' | 'errors' | 'loopback'): Promise<void> {
    await requestPage(this.#engine.hostAddress, this.#hostPort('none'), `/fail/${how}`);
  }

  async pause(): Promise<void> {
    await this.#engine.docker('pause', this.#id);
  }

  /** Kills the container without a request to Docker. */
  kill(): void {
    process.kill(this.#pid, 'SIGKILL');
  }

  /** Starts a `docker cp`, and does not read its output. Docker locks the container until the returned function is called. */
  async startCopy(): Promise<() => void> {
    const socketPath = this.#engine.host.replace('unix://', '');
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      get({ socketPath, agent: false, path: `/containers/${this.#id}/archive?path=/node` }, resolve).on(
        'error',
        reject,
      );
    });
    const end = (): void => void response.destroy();
    onTestFinished(end);
    return end;
  }

  #hostPort(kind: CheckKind): number {
    return 10_000 + 100 * this.#index + containerPortOf(kind);
  }

  async #run(closesAtOnce: boolean): Promise<void> {
    const engine = this.#engine;
    const ports = {
      http: checkKinds.filter((kind) => kinds[kind].protocol === 'http').map(containerPortOf),
      grpc: containerPortOf('grpc'),
      udp: containerPortOf('udp'),
    };
    // The test is at the other end of the engine's veth pair.
    const onlyClient = closesAtOnce ? engine.hostAddress.replace(/\d+$/, '1') : '';
    const healthcheck = [
      `--health-cmd=${probe}`,
      `--health-interval=${commandIntervalMs}ms`,
      `--health-timeout=${checkTimeout}`,
      '--health-retries=1',
    ];
    this.#id = await engine.run(
      ...this.kinds.flatMap((kind) => this.#argsOf(kind)),
      '--label=SERVICE_CHECK_HEALTH=false',
      `--label=SERVICE_CHECK_INTERVAL=${networkIntervalMs}ms`,
      `--label=SERVICE_CHECK_TIMEOUT=${checkTimeout}`,
      ...(this.kinds.includes('healthcheck') ? healthcheck : []),
      `--volume=${realpathSync(process.execPath)}:/node:ro`,
      `--volume=${join(import.meta.dirname, 'server.mjs')}:/server.mjs:ro`,
      ...withPrograms,
      ...['/bin/sh', '-c', `/node /server.mjs '${JSON.stringify(ports)}' ${onlyClient} && exec sleep 1000000`],
    );
    this.#pid = Number(await engine.docker('inspect', '--format={{.State.Pid}}', this.#id));
  }

  #argsOf(kind: CheckKind): readonly string[] {
    const port = containerPortOf(kind);
    const protocol = kinds[kind].protocol === 'udp' ? 'udp' : 'tcp';
    return [
      `--publish=${this.#engine.hostAddress}:${this.#hostPort(kind)}:${port}/${protocol}`,
      ...[`NAME=${this.serviceName(kind)}`, ...kinds[kind].labels].map((label) => `--label=SERVICE_${port}_${label}`),
    ];
  }
}
