export type MetricLabels = readonly { readonly name: string; readonly value: string }[];

/**
 * A sink for counters, gauges and timings. A metric's name is passed as its dot-separated segments without the global
 * prefix, such as `['catalog', 'register']`.
 */
export interface Metrics {
  /** Adds to a counter (default 1). */
  count(name: readonly string[], value?: number, labels?: MetricLabels): void;
  /**
   * Sets a gauge. One without labels is reported until it is set again, so it may be set only when its value changes.
   * A series with labels expires unless it is set regularly, because its subject may no longer exist.
   * @param options.expires makes a gauge without labels expire too, for a value that the agent can stop knowing.
   */
  gauge(name: readonly string[], value: number, labels?: MetricLabels, options?: { readonly expires: boolean }): void;
  /** Adds one observation; durations in milliseconds. */
  sample(name: readonly string[], value: number, labels?: MetricLabels): void;
}
