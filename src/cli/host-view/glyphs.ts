/** What the coast is drawn with, as the terminal's locale has it. */
import type { State } from '../../views/index.ts';

export interface Marks {
  /** A harbour in the coast for each state; the coast runs on without one. */
  readonly harbours: Readonly<Record<State, string>>;
  readonly coast: string;
  /** A horizontal line, and where it meets the coast from below and from above. */
  readonly rule: string;
  readonly over: string;
  readonly under: string;
  /** Stands for what is left out. */
  readonly more: string;
}

const drawn: Marks = {
  harbours: { passing: '(●', warning: '(▲', critical: '(◆', stopping: '(◐', none: '│ ' },
  coast: '│',
  rule: '─',
  over: '┬',
  under: '┴',
  more: '…',
};
const typed: Marks = {
  harbours: { passing: '(o', warning: '(!', critical: '(X', stopping: '(~', none: '| ' },
  coast: '|',
  rule: '-',
  over: '+',
  under: '+',
  more: '~',
};

/** Locales without UTF-8 have no such characters, and those of East Asia draw them two cells wide. */
export function marksFor(env: NodeJS.ProcessEnv): Marks {
  const locale = env.LC_ALL || env.LC_CTYPE || env.LANG || '';
  return /utf-?8/i.test(locale) && !/^(?:zh|ja|ko)/i.test(locale) ? drawn : typed;
}
