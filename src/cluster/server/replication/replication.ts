/** Sets up all replication from the primary datacenter. It runs on the leader of a secondary. */
import type { Clock, Logger, ProblemReporter, Random } from '../../../base/interfaces/index.ts';
import { messageOf } from '../../../base/lib/index.ts';
import {
  aclNotFound,
  type ACLReplicationStatus,
  permissionDeniedText,
  type ReplicationState,
} from '../../../base/model/index.ts';
import { originalErrorText } from '../../rpc/index.ts';
import type { StateStore } from '../../state/index.ts';
import type { CommandLog } from '../log/command-log.ts';
import { unreachableReason } from '../primary/errors.ts';
import type { Primary } from '../primary/routing.ts';
import { AclReplication } from './acl.ts';
import { configEntryReplicator, federationStateReplicator, intentionReplicator } from './config-replicators.ts';
import { PrimaryHealth } from './primary-health.ts';
import { type Replicator, ReplicatorRunner } from './replicator-runner.ts';

export class Replication {
  readonly #acl: AclReplication;
  readonly #primaryHealth: PrimaryHealth;
  readonly #runner: ReplicatorRunner;

  constructor(
    deps: {
      readonly primary: Primary;
      readonly store: StateStore;
      readonly log: CommandLog;
      readonly clock: Clock;
      readonly random: Random;
      readonly logger: Logger;
      readonly problems?: ProblemReporter | undefined;
    },
    features: {
      readonly hasAcls: boolean;
      readonly hasMesh: boolean;
      /** Whether tokens are replicated too. */
      readonly tokens: boolean;
      /** Additional replicators. */
      readonly others: readonly Replicator[];
    },
  ) {
    this.#acl = new AclReplication(deps, features.tokens);
    const replicators = [
      ...(features.hasAcls ? this.#acl.replicators : []),
      configEntryReplicator(deps),
      ...(features.hasMesh ? [intentionReplicator(deps)] : []),
      federationStateReplicator(deps),
      ...features.others,
    ];
    this.#primaryHealth = new PrimaryHealth(deps.clock, (signal) => {
      const { datacenter: Datacenter } = deps.primary;
      return deps.primary.call('Status.Leader', { Datacenter }, signal);
    });
    this.#runner = new ReplicatorRunner({
      ...deps,
      primaryHealth: this.#primaryHealth,
      from: deps.primary.datacenter,
      token: () => deps.primary.replicationToken,
      reasonOf: (error) => describeReplicationError(error, deps.primary),
      replicators: deps.primary.isLocal ? [] : replicators,
    });
  }

  get aclStatus(): ACLReplicationStatus {
    return this.#acl.status(this.#runner, this.#primaryHealth);
  }

  /** The status of each replicator. It is empty in the primary and while this server is not the leader. */
  get states(): readonly ReplicationState[] {
    return this.#runner.states;
  }

  start(): void {
    this.#runner.start();
  }

  stop(): void {
    this.#runner.stop();
  }
}

/** Describes a replication error in terms of what the operator must fix in either datacenter. */
export function describeReplicationError(
  error: unknown,
  { datacenter, replicationToken }: Pick<Primary, 'datacenter' | 'replicationToken'>,
): string {
  const unreachable = unreachableReason(error, datacenter);
  if (unreachable !== undefined) return unreachable;
  const text = originalErrorText(messageOf(error));
  if (text === aclNotFound) return `the token in acl.tokens.replication does not exist in ${datacenter}`;
  if (text !== permissionDeniedText) return text;
  return replicationToken === ''
    ? `${datacenter} requires a token: set acl.tokens.replication`
    : `the token acl.tokens.replication lacks permissions in ${datacenter}: acl = "write", operator = "write"`;
}
