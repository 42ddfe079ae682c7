/** Combines the gauges of a host's registrators, which share their names although each watches its own engine. */
import type { Metrics } from '../../../base/interfaces/index.ts';

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);
const lowest = (values: readonly number[]): number => Math.min(...values);

/** A connection counts as up only if that of every registrator is. */
const combinations: Readonly<Record<string, (values: readonly number[]) => number>> = {
  'registrator.containers': sum,
  'registrator.engine_up': lowest,
  'registrator.backend_up': lowest,
};

export class EngineGauges {
  readonly #metrics: Metrics;
  /** The last values of each registrator, by the gauge's dotted name. */
  readonly #values: Map<string, number>[] = [];

  constructor(metrics: Metrics) {
    this.#metrics = metrics;
  }

  /** Returns the metrics of one more registrator. */
  add(): Metrics {
    const metrics = this.#metrics;
    const own = new Map<string, number>();
    this.#values.push(own);
    return {
      count: (...args) => metrics.count(...args),
      sample: (...args) => metrics.sample(...args),
      gauge: (name, value, ...rest) => {
        const dotted = name.join('.');
        const combine = combinations[dotted];
        if (combine === undefined) return metrics.gauge(name, value, ...rest);
        own.set(dotted, value);
        metrics.gauge(name, combine(this.#values.flatMap((values) => values.get(dotted) ?? [])));
      },
    };
  }
}
