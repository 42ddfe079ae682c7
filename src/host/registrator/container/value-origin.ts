/** Defines what has decided a value. Rules read this record, whereas `source` and `because` word it for people. */

export type ValueOrigin =
  /** A label or an environment variable of the container, such as `SERVICE_80_NAME`. */
  | { readonly kind: 'label' | 'env'; readonly name: string }
  /** An option of the registrator, which applies to all containers. */
  | { readonly kind: 'option' }
  /** Any other fact about the container or the host. */
  | { readonly kind: 'detected' };

export const fromOption: ValueOrigin = { kind: 'option' };
export const detected: ValueOrigin = { kind: 'detected' };

/** Returns the name of the label or environment variable that has decided a value, if one has. */
export function variableNameOf(origin: ValueOrigin): string | undefined {
  return origin.kind === 'label' || origin.kind === 'env' ? origin.name : undefined;
}
