/** Measures the whole machine's CPU time for one run of a check inside a container. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { HealthCheck } from '../../../src/base/model/index.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { machineCpuMs } from '../support/cpu-time.ts';
import type { RunningSubject } from '../support/subject.ts';
import type { RunCounter } from './run-counter.ts';

/** The rate of all checks together. With execs, it keeps about one core busy. */
export const runsPerSecond = 10;
/** The runs of each check before the measurement. Portolan starts its shell in the second one. */
const warmUpRuns = 2;
const warmUpLimitMs = 120_000;
/** The time for the last runs and the shells to end, in ms. */
const settleMs = 3_000;
/** The length of the idle measurement as a share of the busy one. */
const idleShare = 1 / 3;

export interface CpuSample {
  readonly runs: number;
  readonly busyMs: number;
  /** The CPU time of an equally long period with the same agent and containers, but without checks. */
  readonly idleMs: number;
}

export const msPerRun = ({ runs, busyMs, idleMs }: CpuSample): number => (busyMs - idleMs) / runs;

async function cpuMsDuring(durationMs: number): Promise<number> {
  const beforeMs = machineCpuMs();
  await sleep(durationMs);
  return machineCpuMs() - beforeMs;
}

export async function measureCpu(
  agent: RunningSubject,
  containers: readonly string[],
  counter: RunCounter,
  windowMs: number,
): Promise<CpuSample> {
  const Interval = `${Math.max(1, containers.length / runsPerSecond)}s`;
  for (const id of containers) {
    counter.reset(id);
    await agent.put('/v1/agent/check/register', {
      Name: id,
      DockerContainerID: id,
      Args: counter.command(id),
      Interval,
    });
  }
  await waitUntil('the first runs', () => containers.every((id) => counter.runs(id) >= warmUpRuns), warmUpLimitMs);
  const total = (): number => containers.reduce((sum, id) => sum + counter.runs(id), 0);
  const runsBefore = total();
  const busyMs = await cpuMsDuring(windowMs);
  const runs = total() - runsBefore;
  const checks = Object.values(await agent.get<Record<string, HealthCheck>>('/v1/agent/checks'));
  const failed = checks.find(({ Status }) => Status !== 'passing');
  if (failed !== undefined) throw new Error(`a check of ${agent.name} failed: ${failed.Output}`);
  // The idle period comes last, so that the work after an agent's start is not subtracted from its checks.
  for (const id of containers) await agent.put(`/v1/agent/check/deregister/${id}`);
  await sleep(settleMs);
  return { runs, busyMs, idleMs: (await cpuMsDuring(windowMs * idleShare)) / idleShare };
}
