/**
 * Decides when each step starts. One step per core always runs. Many tests mostly wait for timers, so further steps
 * start while the CPU has idle time. A saturated CPU gets no more work, because the programs under test would then time
 * out waiting for each other.
 */
import { availableParallelism, cpus } from 'node:os';
import type { Step } from './steps.ts';

export type Schedulable = Pick<Step, 'suite' | 'schedule' | 'expectedSeconds'>;

export interface Machine {
  readonly cores: number;
  readonly hasIdleTime: boolean;
}

/** How many more steps than cores may run. Steps that wait now may all need the CPU at the same time later. */
const extraStepsMax = 3;
/** The number of light steps beside a step that is marked `alone`. */
const lightStepsMax = 2;
/** The files of these suites start many programs at once, so each suite gets only one of the extra steps. */
const heavySuites = ['engine', 'chaos'];
/** The period over which idle time is measured, in ms. It covers the startup of the step that was added last. */
const sampleMs = 4000;
/** The idle time that admits a further step, in cores. */
const idleCoresMin = 0.6;

/** Returns the step that starts now, or undefined if none may. The longest steps start first. */
export function nextStep<S extends Schedulable>(
  waiting: readonly S[],
  running: readonly S[],
  { cores, hasIdleTime }: Machine,
): S | undefined {
  const queue = waiting.toSorted((a, b) => b.expectedSeconds - a.expectedSeconds);
  const isAlone = ({ schedule }: S): boolean => schedule === 'alone';
  const isLight = ({ schedule }: S): boolean => schedule === 'light';
  // Steps that run alone come first, because later the other cores would be idle until all running steps have ended.
  if (queue.some(isAlone) && running.every(isLight)) return queue.find(isAlone);
  if (running.length >= (hasIdleTime ? cores + extraStepsMax : cores)) return undefined;
  if (running.some(isAlone)) return running.filter(isLight).length < lightStepsMax ? queue.find(isLight) : undefined;
  const isFull = (suite: string): boolean =>
    heavySuites.includes(suite) && running.filter((step) => step.suite === suite).length > cores;
  return queue.find(({ suite }) => !isFull(suite));
}

/** Runs all steps. `run` must not reject. */
export function runAll(steps: readonly Step[], run: (step: Step) => Promise<void>): Promise<void> {
  const cores = availableParallelism();
  const waiting = new Set(steps);
  const running = new Set<Step>();
  return new Promise((resolve) => {
    const startNext = (hasIdleTime: boolean): boolean => {
      const step = nextStep([...waiting], [...running], { cores, hasIdleTime });
      if (step === undefined) return false;
      waiting.delete(step);
      running.add(step);
      void run(step).then(() => {
        running.delete(step);
        fillCores();
      });
      return true;
    };
    const fillCores = (): void => {
      while (startNext(false));
      if (running.size > 0) return;
      clearInterval(timer);
      resolve();
    };
    let lastIdleMs = idleMs();
    const timer = setInterval(() => {
      const idleCores = (idleMs() - lastIdleMs) / sampleMs;
      lastIdleMs = idleMs();
      if (idleCores >= idleCoresMin) startNext(true);
    }, sampleMs);
    fillCores();
  });
}

/** Returns the total idle time of all cores since the machine started. */
function idleMs(): number {
  return cpus().reduce((sum, { times }) => sum + times.idle, 0);
}
