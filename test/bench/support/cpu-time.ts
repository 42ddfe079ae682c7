import { readdirSync, readFileSync } from 'node:fs';

/** Returns the CPU time of a process in ms, with microsecond resolution. Threads that have exited are not counted. */
export function exactCpuMs(pid: number): number {
  const tasks = `/proc/${pid}/task`;
  return readdirSync(tasks)
    .map((task) => Number(readFileSync(`${tasks}/${task}/schedstat`, 'utf8').split(' ')[0]) / 1e6)
    .reduce((sum, ms) => sum + ms, 0);
}
