import { readdirSync, readFileSync } from 'node:fs';

/** Returns the CPU time of a process in ms, with microsecond resolution. Threads that have exited are not counted. */
export function exactCpuMs(pid: number): number {
  const tasks = `/proc/${pid}/task`;
  return readdirSync(tasks)
    .map((task) => Number(readFileSync(`${tasks}/${task}/schedstat`, 'utf8').split(' ')[0]) / 1e6)
    .reduce((sum, ms) => sum + ms, 0);
}

/** Returns the time for which all cores together have been busy, in ms. The kernel counts in hundredths of a second. */
export function machineCpuMs(): number {
  const [, user, nice, system, , , irq, softirq] = readFileSync('/proc/stat', 'utf8').split(/ +/, 8).map(Number);
  return 10 * (user! + nice! + system! + irq! + softirq!);
}
