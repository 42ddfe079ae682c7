/**
 * Reads the logs of local containers for the HTTP API. It serves the containers that are meant to have a service and those
 * that have failed, and refuses the containers that the registrator ignores.
 */
import { AgentRequestError, type ContainerLogsApi } from '../../http/index.ts';
import { type Clock, type ContainerLogs, type DockerEngine, EngineError } from '../../base/interfaces/index.ts';
import { withTimeout } from '../../base/lib/index.ts';
import { isFailedExit } from '../../base/model/index.ts';
import type { ContainerExplanation, Registrator } from '../../host/registrator/index.ts';
import type { ContainerRecorder } from '../deployed/container-recorder.ts';

/** The timeout for reading a container's logs, in ms. A logging driver can be slow, and Docker sets no timeout. */
const timeoutMs = 10_000;
/** The maximum number of concurrent log requests. It limits the load that tabs of the web UI put on Docker. */
const concurrentMax = 8;

export class ContainerLogReader implements ContainerLogsApi {
  readonly #clock: Clock;
  readonly #registrators: readonly Registrator[];
  readonly #engines: readonly DockerEngine[];
  readonly #exits: Pick<ContainerRecorder, 'historyOf'>;
  #running = 0;

  /** @param engines The engine of each registrator, in the same order. */
  constructor(
    clock: Clock,
    registrators: readonly Registrator[],
    engines: readonly DockerEngine[],
    exits: Pick<ContainerRecorder, 'historyOf'>,
  ) {
    this.#exits = exits;
    this.#clock = clock;
    this.#registrators = registrators;
    this.#engines = engines;
  }

  async read(container: string, lines: number, signal: AbortSignal): Promise<ContainerLogs> {
    if (this.#running >= concurrentMax) {
      throw new AgentRequestError(429, `The agent is already reading ${concurrentMax} container logs. Try again.`);
    }
    const timeout = (): Error =>
      new AgentRequestError(504, `Docker did not return the logs of ${container} within ${timeoutMs / 1000} s`);
    this.#running++;
    try {
      return await withTimeout(this.#clock, timeoutMs, timeout, signal, (abort) => this.#read(container, lines, abort));
    } finally {
      this.#running--;
    }
  }

  async #read(container: string, lines: number, signal: AbortSignal): Promise<ContainerLogs> {
    let failure: EngineError | undefined;
    for (const [index, registrator] of this.#registrators.entries()) {
      try {
        const [explained] = (await registrator.explain(container)).containers;
        if (explained === undefined || !(await this.#isServed(registrator, explained))) continue;
        const logs = await this.#engines[index]?.logs?.(explained.name, lines, signal);
        if (logs === undefined) throw new EngineError('this container runtime does not provide logs', 501);
        return logs;
      } catch (error) {
        if (!(error instanceof EngineError)) throw error;
        // The error is reported only after all engines were tried, because another engine may have the container.
        if (error.statusCode !== 404) failure ??= error;
      }
    }
    if (failure !== undefined)
      throw new AgentRequestError(502, `Cannot read the logs of ${container}: ${failure.message}`);
    throw new AgentRequestError(
      404,
      `No such container: ${container}. Ignored containers are not available, and those without a service only after a failure.`,
    );
  }

  async #isServed(registrator: Registrator, container: ContainerExplanation): Promise<boolean> {
    const { name, state, run, isIgnored = false } = container;
    if (isIgnored) return false;
    const isMeantAsService = registrator.containerNames().includes(name);
    if (isMeantAsService && state === 'running') return true;
    const { lastCause } = this.#exits.historyOf(container);
    // The cause is unknown if the container has exited before the agent started.
    const hasCrashed = lastCause === undefined ? (run?.exitCode ?? 0) !== 0 : isFailedExit(lastCause);
    const hasFailed = hasCrashed || (run?.restarts ?? 0) > 0 || run?.health === 'unhealthy';
    // Only the explanation of a running container says whether it is ignored.
    return (isMeantAsService || hasFailed) && !(await registrator.excludes(name));
  }
}
