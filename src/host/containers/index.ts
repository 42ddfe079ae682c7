export { assess, containerStateOf } from './condition.ts';
export { FastLoop } from './fast-loop.ts';
export { History, type HistoryFilter } from './history.ts';
export type { Inspection, LedgerEvent, ReportedState } from './inputs.ts';
export { Ledger, type LedgerChange, type NewEvent, type RunHistory, settlingMs } from './ledger.ts';
export { PassHistory } from './pass-history.ts';
export {
  causeOfExit,
  endedRunOf,
  type Instant,
  isCompletedBatch,
  mayBeJob,
  restartsAlways,
  type RunFacts,
  signalOfExit,
  stableRunMs,
} from './runs.ts';
export { isStopSignal, requestOfSignal, signalMax, signalNumber, stopSignalOf } from './signals.ts';
export { withStops } from './stops.ts';
export { decodeStoredRuns, type StoredRuns } from './stored-runs.ts';
