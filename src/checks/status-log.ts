import type { Logger } from '../interfaces/index.ts';
/** Says in the log when a check's status changes, and why; nothing while it stays. */
import type { CheckStatus } from '../model/index.ts';

/** Of what a check says the log has the first line, up to so many characters: the reason, not the page. */
const reasonLengthMax = 160;

export class StatusLog {
  readonly #logger: Logger;
  readonly #checkId: string;
  #last: string | undefined;

  /** @param last what was said of it before a restart. */
  constructor(logger: Logger, checkId: string, last: string | undefined) {
    this.#logger = logger;
    this.#checkId = checkId;
    this.#last = last;
  }

  /** @param isEarly the program may not have begun to listen yet: that it fails is no news. */
  tell(status: CheckStatus, output: string, isEarly: boolean): void {
    const before = this.#last;
    if (status === before || (isEarly && before === undefined && status === 'critical')) return;
    this.#last = status;
    const check = { check: this.#checkId };
    if (status === 'passing') this.#logger.info('Check is now passing', check);
    else this.#logger.warn(`Check is now ${status}`, { ...check, ...reasonOf(output) });
  }
}

function reasonOf(output: string): { readonly output?: string } {
  const line = output.trimStart().split('\n', 1)[0]!.trimEnd();
  if (line === '') return {};
  return { output: line.length > reasonLengthMax ? `${line.slice(0, reasonLengthMax)}...` : line };
}
