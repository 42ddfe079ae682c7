export { type ByteString, byteStringFromUtf8, byteStringOf, byteStringToUtf8 } from './byte-string.ts';
export { RetainedBytes, unpooled, unpooledCopy } from './buffer-retention.ts';
export { ByteQueue } from './collections/byte-queue.ts';
export { nodeTlsVersions, opensslCipherSuite } from './tls-name-mapping.ts';
export { ChangeIndex, type Indexed } from './change-index.ts';
export { DiscardedIndexes } from './discarded-indexes.ts';
export { drainReason, isDrainReason, isObsoleteDrain } from './drain-reason.ts';
export { editDistance } from './edit-distance.ts';
export { isIssuedInFuture } from './future-certificate.ts';
export { goQuote } from './go-quote.ts';
export { needsShell, splitWords } from './shell-words.ts';
export { Heap } from './collections/heap.ts';
export { flattenString } from './flatten-string.ts';
export { invariant, unreachable } from './invariant.ts';
export * from './ip.ts';
export { ConcurrencyLimiter } from './concurrency-limiter.ts';
export { ConnectionLimit } from './connection-limit.ts';
export { messageOf, multiErrorText } from './error-text.ts';
export { nsPerMs } from './units.ts';
export { PeerMemoryBudget } from './peer-memory-budget.ts';
export { type Reservation, SharedMemoryBudget } from './shared-memory-budget.ts';
export { sortSliced } from './collections/time-sliced-sort.ts';
export { TailBuffer } from './collections/tail-buffer.ts';
export { CacheGeneration, type Generation, type ViewRead } from './cache-generation.ts';
export { BoundedMap } from './collections/bounded-map.ts';
export { hostPort, portMax, splitHostPort, splitServerAddress } from './host-port.ts';
export { crc32c } from './checksums/crc32c.ts';
export { compatibleVersion, portolanRevision, portolanVersion, portolanVersionTag } from './version.ts';
export { Crc64 } from './checksums/crc64.ts';
export { crc32 } from './checksums/crc32.ts';
export { hashName, ShardedWeakMap } from './collections/sharded-weak-map.ts';
export { CacheBudget, discardCaches, type WeakCache } from './collections/weak-cache.ts';
export { ShardedMap, ShardedSet } from './collections/sharded-map.ts';
export { frozenList } from './collections/frozen-list.ts';
export {
  isSecretName,
  isSecretSetting,
  redactLeadingCredentials,
  redactSettings,
  redactUrl,
  redactUrlAndQuery,
  redactUrls,
} from './redaction.ts';
export { hostNetwork, probeSourcePorts } from './private-ports.ts';
export { fieldsOf, StateFile } from './state-file.ts';
export { trimTrailing } from './trim-trailing.ts';
export { callMetaKeys, ownershipMetaKeys, parseContainerPort, readServiceMeta } from './service-meta.ts';
export {
  baseNameOf,
  belongsTo,
  mayBelongTo,
  type PortRule,
  portRulesOf,
  routeOf,
  routesByPort,
} from './call-selection.ts';
export { labelSuggestion, stateNotePrefixes, suggestsNameLabel } from './registrator-notes.ts';
export { Backoff, backoffMs } from './async/backoff.ts';
export { CertificateDeadlines } from './certificate-deadlines.ts';
export { followQuery } from './async/follow-query.ts';
export { rateLimitedLogger } from './rate-limited-logger.ts';
export { withChildAbort } from './async/child-abort.ts';
export { waitAtMost, withTimeout } from './async/timeout.ts';
export {
  runSync,
  runSliced,
  mapSliced,
  yieldToEventLoop,
  pacer,
  sliceMsMax,
  filterSliced,
  forEachSliced,
} from './async/time-slice.ts';
export { type EngineMount, isDataMount } from './data-mounts.ts';
export * from './socket-table.ts';
