import type { DeployedFault } from './deployed-container.ts';

/** The agent's answer to whether a container works. Other components read it, and do not judge Docker's state again. */
export interface ContainerVerdict {
  /** The state that `portolan app ps` prints. */
  readonly state: string;
  /** Why the container does not do its work. A deployment in progress does not excuse it. */
  readonly fault?: DeployedFault;
  /** The status of its HEALTHCHECK, without the effects of a pause. */
  readonly health?: string;
  /** Set if its last run has ended successfully, and Docker is starting the next one or has just done so. */
  readonly isBatchWorker?: boolean;
  /**
   * Set with the fault `restart-loop` if its last run was not a failed start, and it has worked before the loop. It may be a
   * worker that exits with a nonzero code by design, so it does not fail a deployment in which it is unchanged.
   */
  readonly isRecycling?: boolean;
  /** Set if Docker has restarted it so recently that a restart loop cannot be ruled out. */
  readonly hasJustRestarted?: boolean;
  /** Set if a deployed container has never passed its checks. That is unknown if it is older than the agent's process. */
  readonly hasNeverPassed?: boolean;
  /** How an exited container has ended. The cause is one of `ContainerExit`, and is omitted if the agent has not seen it. */
  readonly exit?: {
    readonly code: number;
    readonly cause?: string;
    /** Set instead of `cause`. It follows from Docker's record, which cannot tell a stop from a kill or a finished job. */
    readonly likelyCause?: string;
    /** Set if the kernel has killed a process of that run, even if the container has ended for another reason. */
    readonly wasOutOfMemory?: boolean;
  };
  /** The recent kills for lack of memory in its current run, and the wall-clock time of the last one in ms. No fault. */
  readonly memoryKills?: { readonly count: number; readonly at: number };
}

/** How long a kill for lack of memory in a running container is reported, in ms. */
export const memoryKillsMs = 3_600_000;
