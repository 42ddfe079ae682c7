/** Invalid or unexpected msgpack data. The message includes the field path, e.g. `Service.Port: …`. */
export class MsgpackError extends Error {
  readonly #problem: string;
  readonly #action: string;
  #path = '';

  constructor(problem: string, action: 'decode' | 'encode' = 'decode') {
    super(`msgpack ${action} error: ${problem}`);
    this.#action = action;
    this.name = 'MsgpackError';
    this.#problem = problem;
  }

  /** Prepends `step`, a field name or list index, to the error's path. */
  within(step: string): this {
    this.#path = this.#path === '' ? step : `${step}.${this.#path}`;
    this.message = `msgpack ${this.#action} error: ${this.#path}: ${this.#problem}`;
    return this;
  }
}

/** A value has the expected type, but lies outside the range of its field. */
export class MsgpackRangeError extends MsgpackError {}

/** The input ends inside a value. On a stream the rest may still arrive; anywhere else the input is corrupt. */
export class MsgpackTruncated extends MsgpackError {
  constructor() {
    super('the input ends in the middle of a value');
    this.name = 'MsgpackTruncated';
  }
}
