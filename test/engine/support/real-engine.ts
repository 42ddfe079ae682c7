/** Creates an engine client for a test engine and records its log lines and counters. */
import { DockerodeEngine } from '../../../src/platform/docker/dockerode-engine.ts';
import { engineEndpoint } from '../../../src/platform/docker/endpoint-resolution.ts';
import { SystemRandom } from '../../../src/platform/system-random.ts';
import { recordingLogger, recordingMetrics, type LogLine } from '../../helpers/components/checks.ts';
import { HeldClock } from './held-clock.ts';

export interface RealEngine {
  readonly engine: DockerodeEngine;
  readonly clock: HeldClock;
  readonly lines: LogLine[];
  readonly counters: Map<string, number>;
}

/**
 * @param options.remote If true, the client cannot see the engine's processes in /proc. This simulates an agent that
 * runs in a container.
 */
export function realEngine(host: string, options: { readonly remote?: boolean } = {}): RealEngine {
  const { logger, lines } = recordingLogger();
  const { metrics, counters } = recordingMetrics();
  const clock = new HeldClock();
  const engine = new DockerodeEngine({
    endpoint: engineEndpoint({ ...process.env, DOCKER_HOST: host }),
    clock,
    random: new SystemRandom(),
    logger,
    metrics,
    ...(options.remote === true ? { procPath: '/nonexistent' } : {}),
  });
  return { engine, clock, lines, counters };
}
