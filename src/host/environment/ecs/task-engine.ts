/**
 * Implements the `DockerEngine` interface over the metadata of the ECS task that this process runs in, for hosts
 * without a Docker socket, such as Fargate. The metadata endpoint has a rate limit, so all reads share one response per
 * polling interval.
 */
import {
  type Clock,
  type ContainerInspect,
  type ContainerSummary,
  type DockerEngine,
  ecsTaskEndpoint,
  type EcsTaskIdentity,
  EngineError,
  type EngineInfo,
  type EngineVersion,
  sleep,
  type SocketTableQuery,
} from '../../../base/interfaces/index.ts';
import type { TaskSnapshot } from './docker-api-conversion.ts';
import { eventsBetween } from './task-events.ts';
import { TaskMetadata, type TaskMetadataDeps } from './task-metadata.ts';

/** The polling interval, in ms. The endpoint allows 40 requests per second. */
const pollIntervalMs = 1_000;
/**
 * The number of consecutive failed polls after which the event stream fails. Fewer are tolerated, because a single 429
 * response is normal.
 */
const failedPollsMax = 3;
/**
 * The signal for metadata requests that several callers share. It never aborts, so that one caller cannot cancel the
 * request for the others. Each request has its own timeout.
 */
const neverAborted = new AbortController().signal;

interface EcsTaskEngineDeps extends TaskMetadataDeps {
  /** Reads the tables of this process's network namespace. */
  readonly readOwnSocketTables?: (
    query: SocketTableQuery,
    signal: AbortSignal,
  ) => Promise<readonly string[] | undefined>;
}

export class EcsTaskEngine implements DockerEngine {
  readonly endpoint = ecsTaskEndpoint;
  readonly #metadata: TaskMetadata;
  readonly #clock: Clock;
  readonly #readOwnSocketTables: EcsTaskEngineDeps['readOwnSocketTables'];
  /** The last valid response while {@link events} is polling. */
  #polled: TaskSnapshot | undefined;
  /**
   * The last metadata request outside the polling loop, and its start time. Callers reuse its result for one polling
   * interval, even if it failed.
   */
  #requested: { readonly snapshot: Promise<TaskSnapshot>; readonly atMs: number } | undefined;

  /** @throws EngineError if the process does not run in an ECS task. */
  constructor(deps: EcsTaskEngineDeps) {
    this.#metadata = new TaskMetadata(deps);
    this.#clock = deps.clock;
    this.#readOwnSocketTables = deps.readOwnSocketTables;
  }

  async ecsTask(): Promise<EcsTaskIdentity> {
    return (await this.#snapshot()).identity;
  }

  async version(): Promise<EngineVersion> {
    await this.#snapshot();
    return { Version: 'ECS task metadata v4' };
  }

  async info(): Promise<EngineInfo> {
    const { arn, id } = await this.ecsTask();
    return { ID: arn, Name: id };
  }

  async listContainers({ all }: { readonly all: boolean }): Promise<readonly ContainerSummary[]> {
    const { containers } = await this.#snapshot();
    return [...containers.values()]
      .filter(({ State }) => all || State?.Running === true)
      .map(({ Id, Name = '', Config, State }) => ({
        Id,
        Names: [Name],
        Image: Config?.Image ?? '',
        State: State?.Status ?? '',
        Labels: Config?.Labels ?? {},
      }));
  }

  /**
   * @param ref A full ID or a name. An ID prefix is not accepted, because on Fargate all container IDs of a task have
   * the same prefix.
   */
  async inspectContainer(ref: string): Promise<ContainerInspect> {
    const { containers } = await this.#snapshot();
    const found = containers.get(ref) ?? [...containers.values()].find(({ Name }) => Name === `/${ref}`);
    if (found === undefined) throw new EngineError(`No such container: ${ref}`, 404);
    return found;
  }

  /** All containers of the task share this process's network namespace. */
  async readSocketTables(
    _container: ContainerInspect,
    query: SocketTableQuery,
    signal: AbortSignal,
  ): Promise<readonly string[] | undefined> {
    return await this.#readOwnSocketTables?.(query, signal);
  }

  inspectImage(): Promise<never> {
    return unsupported('ECS task metadata does not describe images');
  }

  inspectNetwork(): Promise<never> {
    return unsupported('ECS task metadata does not describe Docker networks');
  }

  inspectService(): Promise<never> {
    return unsupported('ECS task metadata does not describe swarm services');
  }

  exec(): Promise<never> {
    return unsupported(
      'an ECS task sidecar cannot run commands in containers; use healthCheck in the task definition, or an HTTP, TCP or gRPC check',
    );
  }

  async events(...[, handlers, signal]: Parameters<DockerEngine['events']>): Promise<void> {
    let before = await this.#snapshot();
    try {
      this.#polled = before;
      handlers.onOpen();
      for (;;) {
        const after = await this.#poll(signal);
        this.#polled = after;
        for (const event of eventsBetween(before, after, this.#clock.wallMs())) handlers.onEvent(event);
        before = after;
      }
    } finally {
      this.#polled = undefined;
      this.#requested = undefined;
    }
  }

  /** Returns the next valid response. */
  async #poll(signal: AbortSignal): Promise<TaskSnapshot> {
    for (let attempt = 1; ; attempt++) {
      await sleep(this.#clock, pollIntervalMs, signal);
      try {
        return await this.#metadata.read(signal);
      } catch (error) {
        if (attempt === failedPollsMax) throw error;
      }
    }
  }

  #snapshot(): Promise<TaskSnapshot> {
    if (this.#polled !== undefined) return Promise.resolve(this.#polled);
    const nowMs = this.#clock.monotonicMs();
    if (this.#requested === undefined || nowMs - this.#requested.atMs >= pollIntervalMs) {
      this.#requested = { snapshot: this.#metadata.read(neverAborted), atMs: nowMs };
    }
    return this.#requested.snapshot;
  }
}

function unsupported(message: string): Promise<never> {
  return Promise.reject(new EngineError(message, 501));
}
