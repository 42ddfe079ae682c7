/** Processor time of the commands that people and probes type, and of a start: what each run costs. */
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { promisify } from 'node:util';
import { progress } from '../support/report.ts';
import { type RunningSubject, type Subject, subjectEnv, takingTurns, timeStart } from '../support/subject.ts';
import type { Extent } from './extent.ts';
import type { Figure, Note } from './figures.ts';

const run = promisify(execFile);
const commands: readonly { readonly ours: string; readonly theirs: string }[] = [
  // The peer has no such command; probes ask it for its members.
  { ours: 'health', theirs: 'members' },
  { ours: 'version', theirs: 'version' },
  { ours: 'members', theirs: 'members' },
];
const startFigure: Figure = { name: '`-dev`: start to leader', unit: 'ms', less: true, goal: 1.7 };
const answerFigure: Figure = { name: '`-dev`: start to the first answer', unit: 'ms', less: true };

export async function measureStarts(
  subjects: readonly Subject[],
  port: number,
  extent: Extent,
  note: Note,
): Promise<void> {
  progress('starts');
  for (const subject of takingTurns(subjects, extent.starts)) {
    const { answerMs, leaderMs } = await timeStart(subject, port);
    note(startFigure, subject.name, leaderMs);
    note(answerFigure, subject.name, answerMs);
  }
}

/** @param agents running, one for each program */
export async function measureCommands(
  subjects: readonly Subject[],
  agents: readonly RunningSubject[],
  extent: Extent,
  note: Note,
): Promise<void> {
  for (const { ours, theirs } of commands) {
    progress(`command ${ours}`);
    const figure: Figure = { name: `processor time of \`${ours}\``, unit: 'ms', less: true, goal: 1.25 };
    for (const [at, { name, command, isPeer }] of takingTurns([...subjects.entries()], extent.rounds)) {
      const { address, target } = agents[at]!;
      const words = [...command.slice(1), isPeer ? theirs : ours];
      const env = { ...subjectEnv, CONSUL_HTTP_ADDR: `${address}:${target.port}` };
      await run(command[0]!, words, { env });
      const beforeMs = endedChildrenMs();
      for (let made = 0; made < extent.commands; made++) await run(command[0]!, words, { env });
      note(figure, name, (endedChildrenMs() - beforeMs) / extent.commands);
    }
  }
}

/** Processor time of all processes that were started here and have ended. */
function endedChildrenMs(): number {
  const fields = readFileSync('/proc/self/stat', 'utf8').split(') ')[1]!.split(' ');
  // cutime and cstime, in ticks of 10 ms.
  return (Number(fields[13]) + Number(fields[14])) * 10;
}
