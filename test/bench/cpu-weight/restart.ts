/** Measures how long a restart of the agent interrupts lookups. */
import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { waitUntil } from '../../helpers/wait.ts';
import type { OneCoreHost } from './one-core-host.ts';

/** The longest wait for an answer, in ms. It only detects a hang. */
const answerMsMax = 120_000;
/** The time for the agent to finish the work after its start, in ms. */
const settleMs = 1_000;

/** Restarts the agent once, and returns the longest time between two answers, in seconds. */
export async function measureRestart({ engine }: OneCoreHost, resolver: string): Promise<number> {
  const command = [process.execPath, join(import.meta.dirname, 'probe-process.ts'), resolver];
  const probe = spawn('nsenter', [`--net=${engine.netns}`, ...command], { stdio: ['ignore', 'pipe', 'inherit'] });
  const answersMs: number[] = [];
  probe.stdout.on('data', () => answersMs.push(performance.now()));
  const nextAnswer = async (): Promise<void> => {
    const before = answersMs.length;
    await waitUntil('an answer', () => answersMs.length > before, answerMsMax);
  };
  try {
    await nextAnswer();
    await engine.docker('restart', 'portolan');
    await nextAnswer();
    await sleep(settleMs);
  } finally {
    probe.kill();
  }
  return Math.max(...answersMs.slice(1).map((ms, at) => ms - answersMs[at]!)) / 1000;
}
