/** Measures the time from exec to the first HTTP response and to an elected leader, for Portolan and Consul. */
import type { Context } from './support/context.ts';
import { progress, type Section, show } from './support/report.ts';
import { median, quantile } from './support/stats.ts';
import { consulOrReason, portolan, type StartTimes, type Subject, alternating, timeStart } from './support/subject.ts';

const rounds = 20;
const quickRounds = 4;
/** The limit for the time until a leader is elected (ms). */
const limitMs = 1_000;
const port = 21_100;

export async function measureStart(context: Context): Promise<Section> {
  const peer = consulOrReason(context.root);
  const subjects: readonly Subject[] = [portolan(context.bundle), ...(typeof peer === 'string' ? [] : [peer])];
  const times = new Map<string, StartTimes[]>(subjects.map(({ name }) => [name, []]));
  const total = context.quick ? quickRounds : rounds;
  for (const subject of alternating(subjects, total)) {
    const made = times.get(subject.name)!.push(await timeStart(subject, port));
    progress(`start: ${subject.name}, ${made} of ${total}`);
  }
  const figures = subjects.map(({ name }) => {
    const answer = times.get(name)!.map(({ answerMs }) => answerMs);
    const leader = times.get(name)!.map(({ leaderMs }) => leaderMs);
    return { name, answerMs: median(answer), leaderMs: median(leader), leaderP90Ms: quantile(leader, 0.9) };
  });
  return {
    title: 'Startup time',
    method: `Each program starts ${total} times with \`agent -dev\`, in alternating order.${typeof peer === 'string' ? ` Consul is skipped: ${peer}` : ''}`,
    columns: ['Program', 'First HTTP response (ms)', 'Leader elected (ms)', 'Leader elected, p90 (ms)'],
    rows: figures.map(({ name, answerMs, leaderMs, leaderP90Ms }, at) => ({
      cells: [name, show(answerMs), show(leaderMs), show(leaderP90Ms)],
      ...(at === 0 ? { withinThreshold: leaderMs < limitMs } : {}),
    })),
    data: Object.fromEntries(times),
  };
}
