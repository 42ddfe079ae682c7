/** Samples the delay of the event loop. Each sample wakes the process, so an idle agent samples less often. */
import { type ELDHistogram, monitorEventLoopDelay } from 'node:perf_hooks';
import { nsPerMs } from '../../base/lib/index.ts';

/** The sampling intervals, in ms. A pause is reported too short by up to one interval. */
const intervalsMs = { busy: 100, idle: 500 } as const;
/** The agent is idle after a period with less event loop utilization than this, and no longer delay in ms. */
const idleUtilizationMax = 0.05;
const idleDelayMsMax = 20;

export function samplingIntervalMs(utilization: number, maxDelayMs: number): number {
  return utilization < idleUtilizationMax && maxDelayMs < idleDelayMsMax ? intervalsMs.idle : intervalsMs.busy;
}

export class EventLoopDelay {
  readonly #histograms = new Map<number, ELDHistogram>();
  #intervalMs: number = intervalsMs.busy;
  #utilization = performance.eventLoopUtilization();

  constructor() {
    for (const resolution of Object.values(intervalsMs)) {
      this.#histograms.set(resolution, monitorEventLoopDelay({ resolution }));
    }
    this.#histogram.enable();
  }

  /** Returns the delays since the last call, and selects the sampling interval until the next one. */
  take(): { readonly p99Ms: number; readonly maxMs: number } {
    const histogram = this.#histogram;
    // Each value includes the sampling interval. The histogram returns NaN before its first sample.
    const lateMs = (ns: number): number => Math.max(0, (Number.isFinite(ns) ? ns : 0) / nsPerMs - this.#intervalMs);
    const delays = { p99Ms: lateMs(histogram.percentile(99)), maxMs: lateMs(histogram.max) };
    histogram.reset();
    const before = this.#utilization;
    this.#utilization = performance.eventLoopUtilization();
    const { utilization } = performance.eventLoopUtilization(this.#utilization, before);
    this.#intervalMs = samplingIntervalMs(utilization, delays.maxMs);
    if (this.#histogram !== histogram) {
      histogram.disable();
      this.#histogram.enable();
    }
    return delays;
  }

  stop(): void {
    this.#histogram.disable();
  }

  get #histogram(): ELDHistogram {
    return this.#histograms.get(this.#intervalMs)!;
  }
}
