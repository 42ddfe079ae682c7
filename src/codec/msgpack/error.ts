/** Bytes that are no msgpack of the expected form; says where in the record, e.g. `Service.Port: …`. */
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

  /** The same error seen from the record around: `step` is the field or the position it was met in. */
  within(step: string): this {
    this.#path = this.#path === '' ? step : `${step}.${this.#path}`;
    this.message = `msgpack ${this.#action} error: ${this.#path}: ${this.#problem}`;
    return this;
  }
}

/** A value has the expected type, but lies outside the range of its field. */
export class MsgpackRangeError extends MsgpackError {}

/** The bytes end inside a value: on a stream the rest may still come, anywhere else the input is broken. */
export class MsgpackTruncated extends MsgpackError {
  constructor() {
    super('the bytes end in the middle of a value');
    this.name = 'MsgpackTruncated';
  }
}
