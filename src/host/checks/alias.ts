/**
 * An alias check mirrors the health of another service. It evaluates that service's checks and the node-level checks of
 * its node, and reports the first critical check, or else the last warning. It is evaluated on every change and once a
 * minute.
 *
 * An alias check excludes itself from the evaluation, and a node-level alias check excludes all node-level alias
 * checks. Consul lacks these exclusions. In Consul, an alias check that covers itself therefore mirrors its own initial
 * critical status and never recovers.
 */
import type { Clock, Timer } from '../../base/interfaces/index.ts';
import { type CheckStatus, type HealthCheck, portWaitOf, type ResultDetails } from '../../base/model/index.ts';

/** The evaluation interval while nothing changes, in ms. */
const reevaluateMs = 60_000;

export type AliasedCheck = Pick<HealthCheck, 'CheckID' | 'Name' | 'Status' | 'Output' | 'ServiceID' | 'Type'> & {
  readonly privateOutput?: string | undefined;
};

interface AliasStatus extends Pick<ResultDetails, 'privateOutput' | 'expectedCause'> {
  readonly status: CheckStatus;
  readonly output: string;
}

/** The services and checks of one node. */
export interface AliasView {
  hasService(serviceId: string): boolean;
  /** Returns at least the checks of the service and of the node itself. */
  checks(serviceId: string): Iterable<AliasedCheck>;
}

/** The servers rejected the token with which an alias check reads another node. */
interface AliasDenial {
  /** The error message of the servers. */
  readonly denial: string;
}

/** The result of reading the target node. It is null if the node does not exist. */
export type AliasResult = AliasView | AliasDenial | null;

/** The data source of alias checks. */
export interface AliasSource {
  /** Returns this agent's current services and checks. */
  local(): AliasView;
  /**
   * Calls back after every local change that concerns the service or the node, until the returned function is called.
   */
  onLocalChange(serviceId: string, callback: () => void): () => void;
  /**
   * Watches a catalog node with blocking queries until the returned function is called. The callback gets each result.
   * It is not called while the servers are unreachable, so the check keeps its status during an outage.
   * @param token the ACL token for the queries, or "" for the agent's default token.
   */
  watchNode(node: string, onView: (view: AliasResult) => void, token: string): () => void;
}

export interface AliasTarget {
  readonly checkId: string;
  /** The ID of the service that the alias check belongs to, or "" for a node-level check. */
  readonly ownServiceId: string;
  /** The target node, or "" for the local node. */
  readonly node: string;
  /** The ID of the target service, or "" to mirror only the node-level checks of the target node. */
  readonly serviceId: string;
}

/** Computes the status of an alias check. */
export function evaluateAlias(target: AliasTarget, view: AliasResult): AliasStatus {
  const { serviceId, node } = target;
  if (view === null) return { status: 'critical', output: `Node ${node} could not be found in the catalog` };
  if ('denial' in view) {
    const fix = 'Register the check with a token that has node:read and service:read on its target.';
    return { status: 'critical', output: `Node ${node} could not be read: ${view.denial}. ${fix}` };
  }
  if (serviceId !== '' && !view.hasService(serviceId)) {
    return { status: 'critical', output: `Service ${serviceId} could not be found on node ${node}` };
  }
  let found = false;
  let result: AliasStatus = { status: 'passing', output: 'All checks passing.' };
  for (const check of view.checks(serviceId)) {
    const nodeLevel = check.ServiceID === '';
    if (check.CheckID === target.checkId) continue;
    if (!nodeLevel && check.ServiceID !== serviceId) continue;
    if (nodeLevel && target.ownServiceId === '' && check.Type === 'alias') continue;
    found = true;
    if (check.Status !== 'critical' && check.Status !== 'warning') continue;
    const quote = (text: string): string => `Aliased check "${check.Name}" failing: ${text}`;
    const { Status: status, Output: output, privateOutput } = check;
    result = { status, output: quote(output), ...(privateOutput && { privateOutput: quote(privateOutput) }) };
    if (portWaitOf(check) === 'starting' || portWaitOf(check) === 'unused')
      result = { ...result, expectedCause: 'port-wait' };
    if (status === 'critical') break;
  }
  return found ? result : { status: 'passing', output: 'No checks found.' };
}

interface AliasCheckOptions {
  readonly target: AliasTarget;
  readonly source: AliasSource;
  /** The ACL token for reading another node. The default is the agent's default token. */
  readonly token?: string;
  readonly clock: Clock;
  readonly outputBytesMax: number;
  readonly onStatus: (status: CheckStatus, output: string, details?: ResultDetails) => void;
}

export class AliasCheck {
  readonly #options: AliasCheckOptions;
  readonly #stopWatching: () => void;
  #timer: Timer | undefined;
  #pendingEvaluation: Timer | undefined;
  #view: AliasResult | undefined;
  #last: AliasStatus | undefined;

  constructor(options: AliasCheckOptions) {
    const { source, target, token = '' } = options;
    this.#options = options;
    if (target.node === '') {
      this.#view = source.local();
      this.#stopWatching = source.onLocalChange(target.serviceId, () => this.#scheduleEvaluation());
      this.#scheduleEvaluation();
    } else {
      const onView = (view: AliasResult): void => {
        this.#view = view;
        this.#scheduleEvaluation();
      };
      this.#stopWatching = source.watchNode(target.node, onView, token);
    }
  }

  stop(): void {
    this.#stopWatching();
    this.#timer?.cancel();
    this.#pendingEvaluation?.cancel();
  }

  /**
   * Defers the evaluation to a timer. This merges a burst of changes into one evaluation, and avoids recursion, because
   * reporting the check's own result is also a local change.
   */
  #scheduleEvaluation(): void {
    this.#pendingEvaluation ??= this.#options.clock.after(0, () => {
      this.#pendingEvaluation = undefined;
      this.#evaluate();
    });
  }

  #evaluate(): void {
    const { target, clock, outputBytesMax, onStatus } = this.#options;
    this.#timer?.cancel();
    this.#timer = clock.after(reevaluateMs, () => this.#evaluate());
    if (this.#view === undefined) return;
    const { status, expectedCause, ...texts } = evaluateAlias(target, this.#view);
    // The output is truncated, because two checks that alias each other quote each other's output, which would grow
    // indefinitely.
    const limit = (text: string): string => Buffer.from(text).subarray(0, outputBytesMax).toString();
    const output = limit(texts.output);
    const details = texts.privateOutput === undefined ? undefined : { privateOutput: limit(texts.privateOutput) };
    const last = this.#last;
    if (last?.status === status && last.output === output && last.privateOutput === details?.privateOutput) return;
    this.#last = { status, output, ...details };
    onStatus(status, output, expectedCause ? { ...details, expectedCause } : details);
  }
}
