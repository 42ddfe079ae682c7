/**
 * Remembers the first process of each inspected container, so that its end can be noticed without Docker. The agent sees
 * these processes only on the host or with `--pid=host`. If the host hides them, it uses the count in the container's cgroup.
 */
import { readFileSync } from 'node:fs';
import { readdir, readFile } from 'node:fs/promises';
import { type Clock, type ContainerInspect, defaultCgroupsOf, type ProcessState } from '../../base/interfaces/index.ts';
import { BoundedMap } from '../../base/lib/index.ts';

/** The number of IDs and names whose process is kept. The oldest entries are evicted first. */
const entriesMax = 8_192;
/** A search of all processes serves for this long, in ms, because many containers can end together. */
const searchReuseMs = 2_000;
const containerIdPattern = /[0-9a-f]{64}/g;
/** The positions of the fields in `/proc/PID/stat`, counted from the one after the program's name. */
const statField = { state: 0, threads: 17, startTime: 19 } as const;

interface SeenProcess {
  readonly kind: 'process';
  readonly containerId: string;
  readonly pid: number;
  /** It distinguishes the process from a later one with the same PID. */
  readonly startTime: string;
}

interface SeenCgroup {
  readonly kind: 'cgroup';
  readonly path: string;
}

/** Tests replace these. */
interface ProcessHost {
  readonly procPath: string;
  readonly cgroupPath: string;
  readonly pidExists: (pid: number) => boolean;
}

export class ContainerProcesses {
  readonly #host: ProcessHost;
  readonly #clock: Clock;
  /** The keys are the container's ID, its name, and the name or ID with which it was inspected. */
  readonly #seen = new BoundedMap<SeenProcess | SeenCgroup>({ entriesMax });
  #search: { readonly atMs: number; readonly containerIds: Promise<ReadonlySet<string> | undefined> } | undefined;

  constructor(clock: Clock, host: Partial<ProcessHost>) {
    this.#host = { procPath: '/proc', cgroupPath: '/sys/fs/cgroup', pidExists, ...host };
    this.#clock = clock;
  }

  /** @param ref The name or ID with which the container was inspected. */
  observe(ref: string, { Id: containerId, Name: name, State: state }: ContainerInspect): void {
    if (state?.Running !== true || !state.Pid) return;
    const process = this.#findProcess(containerId, state.Pid) ?? this.#findCgroup(containerId);
    for (const key of new Set([ref, containerId, name?.replace(/^\//, '') ?? ref])) {
      if (process === undefined) this.#seen.delete(key);
      else this.#seen.set(key, process);
    }
  }

  async stateOf(ref: string): Promise<ProcessState> {
    const process = this.#seen.get(ref);
    if (process === undefined) return 'unknown';
    if (process.kind === 'cgroup') return stateOfCgroup(process.path);
    try {
      if (startTimeOf(this.#read(process.pid, 'stat')) === process.startTime) return 'running';
    } catch (error) {
      // With `hidepid`, a process also disappears when it changes its user or gains a capability.
      if (!isMissingProcess(error) || this.#host.pidExists(process.pid)) return 'unknown';
    }
    // A daemon that only this agent cannot reach may have restarted the container.
    return (await this.#containersWithProcesses())?.has(process.containerId) === false ? 'ended' : 'unknown';
  }

  /** The PID may belong to another kernel or namespace, so the process must be in the container's cgroup. */
  #findProcess(containerId: string, pid: number): SeenProcess | undefined {
    try {
      const startTime = startTimeOf(this.#read(pid, 'stat'));
      if (startTime === undefined || !this.#read(pid, 'cgroup').includes(containerId)) return undefined;
      return { kind: 'process', containerId, pid, startTime };
    } catch {
      return undefined;
    }
  }

  #findCgroup(containerId: string): SeenCgroup | undefined {
    const path = defaultCgroupsOf(containerId, this.#host.cgroupPath).find((each) => stateOfCgroup(each) === 'running');
    return path === undefined ? undefined : { kind: 'cgroup', path };
  }

  /** Resolves to undefined if the search has failed. */
  #containersWithProcesses(): Promise<ReadonlySet<string> | undefined> {
    const nowMs = this.#clock.monotonicMs();
    if (this.#search === undefined || nowMs - this.#search.atMs >= searchReuseMs)
      this.#search = { atMs: nowMs, containerIds: this.#searchProcesses().catch(() => undefined) };
    return this.#search.containerIds;
  }

  async #searchProcesses(): Promise<ReadonlySet<string>> {
    const containerIds = new Set<string>();
    for (const pid of (await readdir(this.#host.procPath)).filter((name) => /^\d+$/.test(name))) {
      try {
        const ids = (await readFile(`${this.#host.procPath}/${pid}/cgroup`, 'latin1')).match(containerIdPattern);
        if (ids === null || startTimeOf(this.#read(Number(pid), 'stat')) === undefined) continue;
        for (const id of ids) containerIds.add(id);
      } catch (error) {
        if (!isMissingProcess(error)) throw error;
      }
    }
    return containerIds;
  }

  #read(pid: number, file: 'stat' | 'cgroup'): string {
    return readFileSync(`${this.#host.procPath}/${pid}/${file}`, 'latin1');
  }
}

/** The count includes nested cgroups, and the processes of other PID namespaces. */
function stateOfCgroup(path: string): ProcessState {
  try {
    return readFileSync(`${path}/pids.current`, 'latin1').trim() === '0' ? 'ended' : 'running';
  } catch (error) {
    return isMissingProcess(error) ? 'ended' : 'unknown';
  }
}

/** Returns undefined for a zombie. A process also has that state if only its first thread has exited. */
function startTimeOf(stat: string): string | undefined {
  const fields = stat.slice(stat.lastIndexOf(') ') + 2).split(' ');
  const hasExited = /^[XZ]$/.test(fields[statField.state] ?? '') && Number(fields[statField.threads]) <= 1;
  return hasExited ? undefined : fields[statField.startTime];
}

/** Signal 0 is not delivered. The kernel only reports whether the process exists. */
function pidExists(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    return !isMissingProcess(error);
  }
}

function isMissingProcess(error: unknown): boolean {
  const { code } = error as NodeJS.ErrnoException;
  return code === 'ENOENT' || code === 'ESRCH';
}
