/** Records how long commands take to apply, by type (`raft.fsm.apply`, `fsm.*`), for both log implementations. */
import type { Clock, Logger, MetricLabels, Metrics } from '../../../base/interfaces/index.ts';
import type { LogEntry, StateMachine } from '../../raft/index.ts';
import {
  type Command,
  CommandFaultError,
  type CommandName,
  ReplicatedState,
  type StateStore,
} from '../../state/index.ts';

const applySample: readonly string[] = ['raft', 'fsm', 'apply'];
const commandSamples: Readonly<Record<CommandName, readonly string[]>> = {
  LegacyACL: ['fsm', 'acl'],
  ACLBootstrap: ['fsm', 'acl', 'token'],
  ACLTokenSet: ['fsm', 'acl', 'token'],
  ACLTokenDelete: ['fsm', 'acl', 'token'],
  ACLPolicySet: ['fsm', 'acl', 'policy'],
  ACLPolicyDelete: ['fsm', 'acl', 'policy'],
  ACLRoleSet: ['fsm', 'acl', 'role'],
  ACLRoleDelete: ['fsm', 'acl', 'role'],
  ACLBindingRuleSet: ['fsm', 'acl', 'bindingrule'],
  ACLBindingRuleDelete: ['fsm', 'acl', 'bindingrule'],
  ACLAuthMethodSet: ['fsm', 'acl', 'authmethod'],
  ACLAuthMethodDelete: ['fsm', 'acl', 'authmethod'],
  Register: ['fsm', 'register'],
  Deregister: ['fsm', 'deregister'],
  KVS: ['fsm', 'kvs'],
  Session: ['fsm', 'session'],
  Tombstone: ['fsm', 'tombstone'],
  Txn: ['fsm', 'txn'],
  Coordinate: ['fsm', 'coordinate', 'batch-update'],
  PreparedQuery: ['fsm', 'prepared-query'],
  Autopilot: ['fsm', 'autopilot'],
  Intention: ['fsm', 'intention'],
  ConnectCA: ['fsm', 'ca'],
  ConnectCALeaf: ['fsm', 'ca', 'leaf'],
  ConfigEntry: ['fsm', 'config_entry'],
  FederationState: ['fsm', 'federation_state'],
};

export function sampleCommand(metrics: Metrics, { type, request }: Command, tookMs: number): void {
  metrics.sample(applySample, tookMs);
  metrics.sample(commandSamples[type], tookMs, 'Op' in request ? labelsOf(request.Op) : undefined);
}

let lastLabels: readonly [{ readonly name: string; readonly value: string }] = [{ name: 'op', value: '' }];

/**
 * Reuses the labels of the previous command if possible, because the metrics find a series faster by their identity.
 */
function labelsOf(operation: string): MetricLabels {
  if (lastLabels[0].value !== operation) lastLabels = [{ name: 'op', value: operation }];
  return lastLabels;
}

/** Wraps the replicated state machine and times each command. */
export class FsmMetrics implements StateMachine {
  readonly #state: ReplicatedState;
  readonly #clock: Clock;
  readonly #metrics: Metrics;
  readonly #logger: Logger | undefined;
  #command: Command | undefined;

  constructor(options: {
    readonly store: StateStore;
    readonly clock: Clock;
    readonly metrics: Metrics;
    readonly logger?: Logger;
  }) {
    this.#state = new ReplicatedState(options.store, (command) => (this.#command = command));
    this.#clock = options.clock;
    this.#metrics = options.metrics;
    this.#logger = options.logger;
  }

  apply(entry: LogEntry): unknown {
    const startMs = this.#clock.monotonicMs();
    const result = this.#applyAndRecordCommand(entry);
    if (result instanceof CommandFaultError) {
      this.#logger?.error('Skipped a log entry that cannot be applied', { index: entry.Index, error: result });
    }
    // The duration is recorded only if a command was applied. A command that is split into chunks is applied with its
    // last chunk.
    if (this.#command !== undefined) {
      sampleCommand(this.#metrics, this.#command, this.#clock.monotonicMs() - startMs);
    }
    return result;
  }

  #applyAndRecordCommand(entry: LogEntry): unknown {
    this.#command = undefined;
    return this.#state.apply(entry);
  }

  prepareSnapshot(): Iterator<void, void> {
    return this.#state.prepareSnapshot();
  }

  snapshot(): AsyncIterable<Uint8Array> {
    return this.#state.snapshot();
  }

  restore(chunks: AsyncIterable<Uint8Array>): Promise<void> {
    return this.#state.restore(chunks);
  }
}
