/**
 * The leader's replication state for one follower. The leader starts from its own log end and probes backwards, one
 * request at a time, until the logs match. It then pipelines requests. Failed requests are retried with exponential
 * backoff.
 */
import type { Random } from '../../../base/interfaces/index.ts';
import { randomTimeout } from './random-timeout.ts';

/**
 * The maximum number of pipelined requests. It is large enough to hide a round trip and small enough to bound memory.
 */
const pipelineMax = 32;

/**
 * The first two consecutive failures are retried at once. After failure n > 2, the backoff is 10 ms · 2^(n−2), with n
 * capped at 12.
 */
const backoffBaseMs = 10;
const backoffFreeFailures = 2;
const backoffFailuresMax = 12;

export function backoffMs(failures: number): number {
  if (failures <= backoffFreeFailures) return 0;
  return backoffBaseMs * 2 ** (Math.min(failures, backoffFailuresMax) - backoffFreeFailures);
}

export class Follower {
  readonly id: string;
  address: string;
  /** The next entry to send. */
  nextIndex: number;
  /** The last index that is known to be durable on the follower. */
  matchIndex = 0;
  /** The send time of the latest request that the follower responded to, in ms. */
  lastContactMs: number;
  /** The arrival time of the follower's latest response, in ms. Before the first, `lastContactMs` is when tracking began. */
  lastResponseMs = Number.NEGATIVE_INFINITY;
  streaming = false;
  inFlight = 0;
  snapshotInFlight = false;
  heartbeatInFlight = false;
  /**
   * The time of the next keepalive, in ms. A keepalive is an AppendEntries request without new entries that updates the
   * follower's commit index.
   */
  keepaliveDueMs: number;
  heartbeatDueMs: number;
  #failures = 0;
  #heartbeatFailures = 0;
  #retryAtMs = 0;
  #heartbeatRetryAtMs = 0;

  constructor(id: string, address: string, nextIndex: number, nowMs: number) {
    this.id = id;
    this.address = address;
    this.nextIndex = nextIndex;
    this.lastContactMs = nowMs;
    this.keepaliveDueMs = nowMs;
    this.heartbeatDueMs = nowMs;
  }

  get hasResponded(): boolean {
    return this.lastResponseMs > Number.NEGATIVE_INFINITY;
  }

  /** Returns whether an AppendEntries request may be sent now. */
  mayAppend(nowMs: number): boolean {
    if (this.snapshotInFlight || nowMs < this.#retryAtMs) return false;
    return this.inFlight < (this.streaming ? pipelineMax : 1);
  }

  mayHeartbeat(nowMs: number): boolean {
    return !this.heartbeatInFlight && nowMs >= this.#heartbeatRetryAtMs;
  }

  /** Records that the follower has all entries up to `index`. */
  accepted(index: number): void {
    this.matchIndex = Math.max(this.matchIndex, index);
    this.nextIndex = Math.max(this.nextIndex, this.matchIndex + 1);
    this.streaming = true;
    this.#failures = 0;
    this.#retryAtMs = 0;
  }

  /** Records that the follower's log does not match at `prevIndex` and ends at `lastLog`. */
  rejected(prevIndex: number, lastLog: number, noBackoff: boolean, nowMs: number): void {
    // A rejection never raises the next index, because the rejections of pipelined requests keep arriving after the
    // first one has lowered it.
    this.nextIndex = Math.max(1, Math.min(this.nextIndex, prevIndex, lastLog + 1));
    // A follower with a damaged log no longer has all entries that it has acknowledged.
    this.matchIndex = Math.min(this.matchIndex, lastLog);
    this.streaming = false;
    this.#failures = noBackoff ? 0 : this.#failures + 1;
    this.#retryAtMs = nowMs + backoffMs(this.#failures);
  }

  /**
   * Records that a request got no response. Later pipelined requests may have been lost too, so sending resumes at
   * `firstIndex`.
   * @param firstIndex the first entry of the failed request. It is omitted for a snapshot.
   */
  failed(nowMs: number, firstIndex: number = this.nextIndex): void {
    this.nextIndex = Math.max(this.matchIndex + 1, Math.min(this.nextIndex, firstIndex));
    // When a connection fails, all pipelined requests fail at once. Only the first and the last of them count as
    // failures, so that the backoff does not grow with the pipeline's length.
    if (this.streaming || this.inFlight === 0) this.#failures++;
    this.streaming = false;
    this.#retryAtMs = nowMs + backoffMs(this.#failures);
  }

  /**
   * Records the result of a heartbeat. The backoff after a failure stays below the heartbeat timeout, so that a
   * follower that comes back does not start an election.
   */
  heartbeatCompleted(ok: boolean, nowMs: number, heartbeatTimeoutMs: number): void {
    this.heartbeatInFlight = false;
    // The follower responds again after failed heartbeats, so the backoff for sending entries is cancelled.
    if (ok && this.#heartbeatFailures > 0) this.#retryAtMs = 0;
    this.#heartbeatFailures = ok ? 0 : this.#heartbeatFailures + 1;
    this.#heartbeatRetryAtMs = nowMs + Math.min(backoffMs(this.#heartbeatFailures), heartbeatTimeoutMs / 2);
  }

  scheduleKeepalive(nowMs: number, commitTimeoutMs: number, random: Random): void {
    this.keepaliveDueMs = nowMs + randomTimeout(commitTimeoutMs, random);
  }

  /**
   * Schedules the keepalive of a follower that has everything. It is still needed, because it bounds the age of stale
   * reads and the last contact that autopilot judges. The interval is the mean of the random one, and all followers share
   * its due times, so that an idle leader wakes up once for all of them.
   */
  scheduleIdleKeepalive(nowMs: number, commitTimeoutMs: number): void {
    const intervalMs = 1.5 * commitTimeoutMs;
    this.keepaliveDueMs = (Math.floor(nowMs / intervalMs) + 1) * intervalMs;
  }

  scheduleHeartbeat(nowMs: number, heartbeatTimeoutMs: number, random: Random): void {
    this.heartbeatDueMs = nowMs + randomTimeout(heartbeatTimeoutMs / 10, random);
  }

  /** Returns the next time at which a request to this follower may be due, in ms. */
  dueMs(hasEntries: boolean): number {
    const heartbeat = this.heartbeatInFlight
      ? Number.POSITIVE_INFINITY
      : Math.max(this.heartbeatDueMs, this.#heartbeatRetryAtMs);
    const blocked = this.snapshotInFlight || this.inFlight >= (this.streaming ? pipelineMax : 1);
    if (blocked) return heartbeat;
    const append = hasEntries ? this.#retryAtMs : Math.max(this.#retryAtMs, this.keepaliveDueMs);
    return Math.min(heartbeat, append);
  }
}
