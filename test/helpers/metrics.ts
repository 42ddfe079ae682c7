import type { Metrics } from '../../src/base/interfaces/index.ts';

/** Discards all metrics. */
export const silentMetrics: Metrics = { count() {}, gauge() {}, sample() {} };
