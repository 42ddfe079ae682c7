export type { AppendFile } from './append-file.ts';
export { Backoff, backoffMs } from './backoff.ts';
export { CertificateDeadlines } from './certificate-deadlines.ts';
export { type Clock, sleep, type Timer } from './clock.ts';
export type { DatagramNetwork, DatagramSocket } from './datagram.ts';
export type * from './docker-engine.ts';
export { EngineError } from './docker-engine.ts';
export { followQuery } from './follow-query.ts';
export type { FileStore } from './file-store.ts';
export type { HttpClient } from './http-client.ts';
export { type Logger, type LogFields, type LogLevel, logLevels } from './logger.ts';
export type { DataKind, MemoryGuard, MemoryUsage, ProcessMemory } from './memory.ts';
export type { MetricLabels, Metrics } from './metrics.ts';
export { type ProblemCode, type ProblemReport, type ProblemReporter, ReportedProblems } from './problems.ts';
export type { ProcessResult, ProcessRunner } from './process-runner.ts';
export { type Random, shuffled } from './random.ts';
export { rateLimitedLogger } from './rate-limited-logger.ts';
export type { Endpoint, Stream, StreamEvents, StreamListener, StreamNetwork } from './stream.ts';
export type { Disk, DiskFile } from './disk.ts';
export type { TerminalSession, Terminal, TerminalEvents } from './terminal.ts';
export { withChildAbort } from './child-abort.ts';
export { waitAtMost, withTimeout } from './timeout.ts';
export type { TlsClient, TlsServer, TlsStream } from './tls.ts';
export {
  runSync,
  runSliced,
  mapSliced,
  yieldToEventLoop,
  pacer,
  sliceMsMax,
  filterSliced,
  forEachSliced,
} from './time-slice.ts';
export { type EcsAgent, ecsTaskEndpoint, type EcsTaskIdentity, type TaskAddress } from './ecs-agent.ts';
export type * from './container-ports.ts';
