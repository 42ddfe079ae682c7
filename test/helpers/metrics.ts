import type { Metrics } from '../../src/interfaces/index.ts';

/** Discards all metrics. */
export const silentMetrics: Metrics = { count() {}, gauge() {}, sample() {} };
