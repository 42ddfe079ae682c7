/** Reads the logs of local containers for the HTTP API. It refuses the containers that the registrator ignores. */
import { AgentRequestError, type ContainerLogsApi } from '../../http/index.ts';
import { type Clock, type ContainerLogs, type DockerEngine, EngineError } from '../../base/interfaces/index.ts';
import { withTimeout } from '../../base/lib/index.ts';
import type { Registrator } from '../../host/registrator/index.ts';

/** The timeout for reading a container's logs, in ms. A logging driver can be slow, and Docker sets no timeout. */
const timeoutMs = 10_000;
/** The maximum number of concurrent log requests. It limits the load that tabs of the web UI put on Docker. */
const concurrentMax = 8;

export class ContainerLogReader implements ContainerLogsApi {
  readonly #clock: Clock;
  readonly #registrators: readonly Registrator[];
  readonly #engines: readonly DockerEngine[];
  #running = 0;

  /** @param engines The engine of each registrator, in the same order. */
  constructor(clock: Clock, registrators: readonly Registrator[], engines: readonly DockerEngine[]) {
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
        const { name = '', isIgnored = false } = (await registrator.explain(container)).containers[0] ?? {};
        if (isIgnored || !registrator.containerNames().includes(name)) continue;
        const logs = await this.#engines[index]?.logs?.(name, lines, signal);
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
      `No such container: ${container}. Ignored and stopped containers are not available.`,
    );
  }
}
