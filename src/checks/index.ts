export { type AliasedCheck, type AliasSource, type AliasView } from './alias.ts';
export {
  type Checks,
  type ChecksDeps,
  type ChecksOptions,
  CheckTypeError,
  createChecks,
  type InitialState,
  runsMaxPerType,
} from './check-manager.ts';
export { outputBytesDefault } from './output-limit.ts';
export { intervalMsMin } from './schedule.ts';
export type { CheckTls } from './runners/tls-options.ts';
