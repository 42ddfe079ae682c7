export { assess, containerStateOf } from './condition.ts';
export type { LedgerChange, NewEvent } from './entry.ts';
export { withFlapping } from './flapping.ts';
export { History, type HistoryFilter } from './history.ts';
export type { Inspection, LedgerEvent, ReportedState } from './inputs.ts';
export { Ledger, type RunHistory } from './ledger.ts';
export { type TrafficLoop, trafficLoopOf } from './loops.ts';
export { PassHistory } from './pass-history.ts';
export {
  causeOfExit,
  endedRunOf,
  type Instant,
  isCompletedBatch,
  mayBeJob,
  restartsAlways,
  type RunFacts,
  settlingMs,
  signalCauseMs,
  signalOfExit,
  stableRunMs,
} from './runs.ts';
export { RunSeries } from './series.ts';
export { isStopSignal, requestOfSignal, signalMax, signalNumber, stopSignalOf } from './signals.ts';
export { withStops } from './stops.ts';
export { decodeStoredRuns, type StoredRuns } from './stored-runs.ts';
