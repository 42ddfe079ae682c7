/** Measures the start-up time of the agent and the CPU time of common CLI commands. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { progress } from '../support/report.ts';
import { type RunningSubject, type Subject, subjectEnv, alternating, timeStart } from '../support/subject.ts';
import type { Scale } from './scale.ts';
import type { Figure, Recorder } from './figures.ts';

const run = promisify(execFile);
const commands: readonly { readonly ours: string; readonly theirs: string; readonly table: Figure['table'] }[] = [
  // Consul has no `health` command. Portolan's `health` is compared with Consul's `members`, which users run as a
  // health probe.
  { ours: 'health', theirs: 'members', table: 'resources' },
  { ours: 'version', theirs: 'version', table: 'resources' },
  { ours: 'members', theirs: 'members', table: 'headlines' },
];
const startFigure: Figure = {
  name: 'Development mode: startup until a leader is elected',
  unit: 'ms',
  table: 'resources',
};
const firstResponseFigure: Figure = {
  name: 'Development mode: startup until the first response',
  unit: 'ms',
  table: 'headlines',
};

export async function measureStarts(
  subjects: readonly Subject[],
  port: number,
  scale: Scale,
  note: Recorder,
): Promise<void> {
  progress('measuring the startup time');
  for (const subject of alternating(subjects, scale.starts)) {
    const { answerMs, leaderMs } = await timeStart(subject, port);
    note(startFigure, subject.name, leaderMs);
    note(firstResponseFigure, subject.name, answerMs);
  }
}

/** @param agents one running agent for each program. */
export async function measureCommands(
  subjects: readonly Subject[],
  agents: readonly RunningSubject[],
  scale: Scale,
  note: Recorder,
): Promise<void> {
  for (const { ours, theirs, table } of commands) {
    progress(`measuring the command ${ours}`);
    const figure: Figure = { name: `CLI: CPU time of \`${ours}\``, unit: 'ms', table };
    // The programs alternate on every run, because the speed of a shared machine varies by a third within seconds.
    for (const [at, { name, command, isConsul }] of alternating([...subjects.entries()], scale.commands)) {
      const { address, target } = agents[at]!;
      note(figure, name, await cpuMsOf([...command, isConsul ? theirs : ours], `${address}:${target.port}`));
    }
  }
}

/**
 * Returns the CPU time of a command in ms. It uses the shell's `time`, which has a resolution of 1 ms, because /proc
 * has only 10 ms.
 */
async function cpuMsOf(argv: readonly string[], agent: string): Promise<number> {
  const env = { ...subjectEnv, CONSUL_HTTP_ADDR: agent, TIMEFORMAT: '%3U %3S', LC_ALL: 'C' };
  const { stderr } = await run('bash', ['-c', 'time "$@" 2>&1', 'bash', ...argv], { env });
  return stderr.split(' ').reduce((sum, seconds) => sum + Number(seconds) * 1000, 0);
}
