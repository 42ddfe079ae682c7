import type { Metrics } from '../../../src/interfaces/index.ts';

const nothing = (): void => {};

export const silentMetrics: Metrics = { count: nothing, gauge: nothing, sample: nothing };
