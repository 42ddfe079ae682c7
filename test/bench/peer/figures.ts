/** Collects the measurements of each program and builds the table of ratios. */
import { type Bar, type Row, type Section, show } from '../support/report.ts';
import { median } from '../support/stats.ts';

export interface Figure {
  readonly name: string;
  readonly unit: string;
  /** True if a lower value is better. */
  readonly lowerIsBetter?: boolean;
  /** The target ratio of Portolan to Consul. It is an upper bound if lower is better, and otherwise a lower bound. */
  readonly goal?: number;
}

/** Records one measurement of a figure. */
export type Recorder = (figure: Figure, subject: string, value: number) => void;

/** All measurements, in the order in which the figures were first recorded. */
export class Measurements {
  readonly #rows = new Map<string, { readonly figure: Figure; readonly values: Map<string, number[]> }>();

  readonly note: Recorder = (figure, subject, value) => {
    const row = this.#rows.get(figure.name) ?? { figure, values: new Map<string, number[]>() };
    this.#rows.set(figure.name, row);
    row.values.set(subject, [...(row.values.get(subject) ?? []), value]);
  };

  /**
   * Builds a table of the medians and their ratios to Consul's.
   * @param ours the Portolan builds. The goals apply to the first one.
   */
  section(title: string, method: string, ours: readonly string[], peer: string): Section {
    const rows: Row[] = [];
    const bars: Bar[] = [];
    const [first = ''] = ours;
    for (const { figure, values } of this.#rows.values()) {
      const { name, unit, lowerIsBetter: less = false, goal } = figure;
      const theirs = median(values.get(peer) ?? []);
      const ratio = (of: string): number => median(values.get(of) ?? []) / theirs;
      const cell = (value: number, text: string): string => (Number.isFinite(value) ? text : '');
      const formatMedian = (of: string): string => {
        const value = median(values.get(of) ?? []);
        return cell(value, show(value));
      };
      const own = ratio(first);
      rows.push({
        cells: [
          unit === '' ? name : `${name}, ${unit}`,
          formatMedian(first),
          formatMedian(peer),
          cell(own, own.toFixed(2)),
          goal === undefined ? '' : `${less ? '≤' : '≥'} ${goal}`,
          ...ours.slice(1).flatMap((of) => [formatMedian(of), cell(ratio(of), ratio(of).toFixed(2))]),
        ],
        ...(goal === undefined ? {} : { kept: less ? own <= goal : own >= goal }),
      });
      bars.push({
        name,
        value: less ? 1 / own : own,
        text: `${formatMedian(first)} : ${formatMedian(peer)} ${unit}`,
        ...(goal === undefined ? {} : { goal: less ? 1 / goal : goal }),
      });
    }
    return {
      title,
      method,
      columns: ['', first, peer, 'ratio', 'goal', ...ours.slice(1).flatMap((of) => [of, 'ratio'])],
      rows,
      bars: { title: 'Times as good as Consul 1.8.7 on the same machine (the mark is the goal)', bars },
      data: Object.fromEntries([...this.#rows].map(([name, { values }]) => [name, Object.fromEntries(values)])),
    };
  }
}
