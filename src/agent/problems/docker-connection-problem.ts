/** Reports the connection state of one Docker daemon to the list of problems. */
import { ecsTaskEndpoint, type ProblemReporter } from '../../base/interfaces/index.ts';

/** The delay before an unreachable daemon is reported, in ms. A daemon usually restarts within this time. */
const graceMs = 5_000;

export class DockerConnectionProblem {
  readonly #problems: ProblemReporter;
  readonly #endpoint: string;
  #isExpected: boolean;

  /**
   * @param isRequired false if the host may have no Docker, as with `-dev`. A connection failure is then reported only
   * if an earlier connection has succeeded.
   */
  constructor(problems: ProblemReporter, endpoint: string, isRequired: boolean) {
    this.#problems = problems;
    this.#endpoint = endpoint;
    this.#isExpected = isRequired;
  }

  connected(): void {
    this.#isExpected = true;
    this.#problems.clear('docker_unreachable', this.#endpoint);
  }

  failed(error: Error): void {
    if (!this.#isExpected) return;
    this.#problems.raise({
      code: 'docker_unreachable',
      subject: this.#endpoint,
      ...(this.#endpoint === ecsTaskEndpoint ? taskMetadataTexts(error) : daemonTexts(error)),
      graceMs,
    });
  }
}

function daemonTexts({ message }: Error): { cause: string; remedy: string } {
  return {
    cause: `Container changes are not registered, and Docker checks keep their last status: ${message}.`,
    remedy:
      'Check that the Docker daemon is running and that the agent can access it. The agent keeps trying to connect.',
  };
}

function taskMetadataTexts({ message }: Error): { title: string; cause: string; remedy: string } {
  return {
    title: 'ECS task metadata is unavailable',
    cause: `Changes of the task's containers and their health are not registered: ${message}.`,
    remedy:
      "Check whether another container exceeds the rate limit of the task's metadata endpoint. The agent retries automatically.",
  };
}
