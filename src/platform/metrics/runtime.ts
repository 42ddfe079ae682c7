/**
 * Collects process metrics under the `runtime.*` names that Consul dashboards use. They cover used heap, resident
 * memory and garbage collections. Open handles and requests are reported in place of goroutines. Go's object and
 * allocation counts are omitted, because Node.js has no equivalent.
 *
 * Event loop delay is an additional metric. It is the first thing to check when gossip or DNS is slow.
 */
import { readdirSync } from 'node:fs';
import { PerformanceObserver } from 'node:perf_hooks';
import type { Metrics } from '../../base/interfaces/index.ts';
import { nsPerMs } from '../../base/lib/index.ts';
import { EventLoopDelay } from './event-loop-delay.ts';

/** The standard process metrics of Prometheus. `read` returns undefined if the value is unavailable. */
export const processMetrics = [
  {
    name: 'process_cpu_seconds_total',
    type: 'counter',
    help: 'User and system CPU time in seconds.',
    read: cpuSeconds,
  },
  { name: 'process_open_fds', type: 'gauge', help: 'Number of open file descriptors.', read: openFileDescriptors },
  { name: 'process_resident_memory_bytes', type: 'gauge', help: 'Resident memory size in bytes.', read: residentBytes },
  {
    name: 'process_start_time_seconds',
    type: 'gauge',
    help: 'Start time of the process since the Unix epoch in seconds.',
    read: () => performance.timeOrigin / 1000,
  },
] as const;

export interface RuntimeMetrics {
  /** Sets the gauges. Pass it to `createMetrics` as `collect`. */
  readonly collect: (metrics: Metrics) => void;
  /** `process_*` lines for the Prometheus page. */
  readonly prometheusProcess: () => string;
  readonly stop: () => void;
}

export function startRuntimeMetrics(): RuntimeMetrics {
  let collections = 0;
  let pauseNs = 0;
  let recentPausesNs: number[] = [];
  const observer = new PerformanceObserver((list) => {
    for (const { duration } of list.getEntries()) {
      collections++;
      pauseNs += duration * nsPerMs;
      recentPausesNs.push(duration * nsPerMs);
    }
  });
  observer.observe({ entryTypes: ['gc'] });
  const loopDelay = new EventLoopDelay();

  return {
    collect(metrics) {
      metrics.gauge(['runtime', 'num_goroutines'], process.getActiveResourcesInfo().length);
      metrics.gauge(['runtime', 'total_gc_runs'], collections);
      metrics.gauge(['runtime', 'total_gc_pause_ns'], Math.round(pauseNs));
      for (const pause of recentPausesNs) metrics.sample(['runtime', 'gc_pause_ns'], Math.round(pause));
      recentPausesNs = [];
      const { p99Ms, maxMs } = loopDelay.take();
      metrics.gauge(['runtime', 'event_loop_late_p99_ms'], p99Ms);
      metrics.gauge(['runtime', 'event_loop_late_max_ms'], maxMs);
      // `memoryUsage` is called last so that the other gauges are set even if it throws. It opens a file in /proc,
      // which fails when no file descriptor is left.
      const { heapUsed, rss } = process.memoryUsage();
      metrics.gauge(['runtime', 'alloc_bytes'], heapUsed);
      metrics.gauge(['runtime', 'sys_bytes'], rss);
    },
    prometheusProcess() {
      return processMetrics
        .map(({ name, type, help, read }) => {
          const value = read();
          return value === undefined ? '' : `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n${name} ${value}\n`;
        })
        .join('');
    },
    stop() {
      observer.disconnect();
      loopDelay.stop();
    },
  };
}

function cpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1e6;
}

/** Returns undefined when no file descriptor is left to read `/proc`. */
function residentBytes(): number | undefined {
  try {
    return process.memoryUsage.rss();
  } catch {
    return undefined;
  }
}

/** Undefined where `/proc` is missing. */
function openFileDescriptors(): number | undefined {
  try {
    return readdirSync('/proc/self/fd').length;
  } catch {
    return undefined;
  }
}
