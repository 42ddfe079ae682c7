/**
 * Keeps the mirrors of HEALTHCHECKs truthful while Docker gives no result. A mirror fails if its container's process has
 * ended. Otherwise it keeps its status, and says since when that is unverified. No connection is opened, because one can
 * end a server or make a database block the host. The container's next step overwrites what is written here.
 */
import type { Clock, DockerEngine, Timer } from '../../../base/interfaces/index.ts';
import { processEndedOutput, withCaveat } from '../../../base/model/index.ts';
import type { BackendWriter, CheckUpdate } from './backend-writer.ts';

/** The pause between two looks at the containers, in ms. Each costs one read of `/proc` for each mirrored container. */
const pollMs = 5_000;

interface MirrorWatchDeps {
  readonly engine: DockerEngine;
  readonly writer: Pick<BackendWriter, 'healthMirrors' | 'amendCheck'>;
  readonly clock: Clock;
  readonly stopping: AbortSignal;
  /** Returns whether the container was running when Docker last described it. */
  readonly isRunning: (container: string) => boolean;
  readonly inspectAgain: (container: string) => void;
  /** Returns the wall-clock time since which Docker has not described the container, in ms, or undefined if it does. */
  readonly unansweredSinceMs: (container: string) => number | undefined;
}

export class MirrorWatch {
  readonly #deps: MirrorWatchDeps;
  /** It stays set until the look that it starts has ended. */
  #timer: Timer | undefined;
  #isWanted = false;
  /** The containers whose process had ended at the last look. Docker is asked first, and has until the next look to answer. */
  #ended: ReadonlySet<string> = new Set();

  constructor(deps: MirrorWatchDeps) {
    this.#deps = deps;
    deps.stopping.addEventListener('abort', () => this.#timer?.cancel());
  }

  /** Call it when there may be a new mirror, or Docker has failed to answer. The watch sleeps while it can find out nothing. */
  wake(): void {
    this.#isWanted = true;
    if (this.#deps.stopping.aborted) return;
    this.#timer ??= this.#deps.clock.after(pollMs, () => void this.#poll());
  }

  async #poll(): Promise<void> {
    this.#isWanted = false;
    // The registrator reports a backend that fails, and the next look repeats the update.
    const hasWork = await this.#look().catch(() => true);
    this.#timer = undefined;
    if (hasWork || this.#isWanted) this.wake();
  }

  /** Returns whether another look can find something. */
  async #look(): Promise<boolean> {
    const { engine, writer, isRunning, inspectAgain, unansweredSinceMs } = this.#deps;
    const endedBefore = this.#ended;
    const ended = new Set<string>();
    this.#ended = ended;
    let hasWork = false;
    for (const [container, mirrors] of writer.healthMirrors()) {
      if (!isRunning(container)) continue;
      const state = (await engine.processStateOf?.(container)) ?? 'unknown';
      const sinceMs = unansweredSinceMs(container);
      hasWork ||= state !== 'unknown' || sinceMs !== undefined;
      if (state === 'ended') ended.add(container);
      if (state === 'ended' && !endedBefore.has(container)) inspectAgain(container);
      for (const mirror of mirrors) {
        const amended = state === 'ended' && endedBefore.has(container) ? failed(mirror) : unverified(mirror, sinceMs);
        if (amended !== undefined) await writer.amendCheck(container, mirror, amended);
      }
    }
    return hasWork;
  }
}

type Amendment = Pick<CheckUpdate, 'status' | 'output' | 'details'>;

function failed({ status }: CheckUpdate): Amendment | undefined {
  return status === 'critical' ? undefined : { status: 'critical', output: processEndedOutput };
}

function unverified({ status, output, details }: CheckUpdate, sinceMs: number | undefined): Amendment | undefined {
  if (sinceMs === undefined || status === 'critical' || details?.caveat !== undefined) return undefined;
  const marked = withCaveat({ output }, { kind: 'unverified', sinceMs });
  return { status, output: marked.output, details: { ...details, caveat: marked.caveat } };
}
