/**
 * The interface of all auth methods. A validator verifies a login and provides the fields that binding rules can use.
 */
import type { FilterFields } from '../../../../base/codec/index.ts';

/** The verified identity of a login. */
export interface Identity {
  /**
   * The values that binding rule selectors are evaluated against. The validator's `fields` describe their structure.
   */
  readonly selectable: Readonly<Record<string, unknown>>;
  /**
   * The variables that can be interpolated into a binding rule's `BindName`, the name of the role or service to grant.
   */
  readonly variables: Readonly<Record<string, string>>;
}

/** Validates the logins of one auth method. */
export interface Validator {
  readonly fields: FilterFields;
  /** The names of the variables that every identity has. */
  readonly variables: readonly string[];
  /**
   * Runs the configuration checks that need network requests. It is called when an auth method is written.
   * @throws CallError if the configuration does not work.
   */
  check(): Promise<void>;
  /** @throws CallError if the bearer token is invalid. */
  validate(bearer: string, nowMs: number): Promise<Identity>;
}
