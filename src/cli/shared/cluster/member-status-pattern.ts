/**
 * Compiles the `-status` pattern of `members`. It is a separate module so that the regexp code is loaded only when the
 * flag is used.
 */
export { compileGoRegexp as compileStatus } from '../../../base/codec/index.ts';
