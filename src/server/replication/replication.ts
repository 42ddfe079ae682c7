import type { Clock, Logger, Random } from '../../interfaces/index.ts';
/** Sets up all replication from the primary datacenter. It runs on the leader of a secondary. */
import type { ACLReplicationStatus, CopyState } from '../../model/index.ts';
import type { StateStore } from '../../state/index.ts';
import type { CommandLog } from '../log/command-log.ts';
import type { Primary } from '../primary-datacenter.ts';
import { AclReplication } from './acl.ts';
import { configEntries, federationStates, intentions } from './config-entries-and-intentions.ts';
import { reasonOf } from './error-messages.ts';
import { Contact } from './primary-health.ts';
import { type Followed, Followers } from './replicators.ts';

export class Replication {
  readonly #acl: AclReplication;
  readonly #contact: Contact;
  readonly #followers: Followers;

  constructor(
    parts: {
      readonly primary: Primary;
      readonly store: StateStore;
      readonly log: CommandLog;
      readonly clock: Clock;
      readonly random: Random;
      readonly logger: Logger;
    },
    has: {
      readonly hasAcls: boolean;
      readonly hasMesh: boolean;
      /** Whether tokens are replicated too. */
      readonly tokens: boolean;
      /** Additional replicators. */
      readonly others: readonly Followed[];
    },
  ) {
    this.#acl = new AclReplication(parts, has.tokens);
    const followed = [
      ...(has.hasAcls ? this.#acl.followed : []),
      configEntries(parts),
      ...(has.hasMesh ? [intentions(parts)] : []),
      federationStates(parts),
      ...has.others,
    ];
    this.#contact = new Contact(parts.clock, (signal) => {
      const { datacenter: Datacenter } = parts.primary;
      return parts.primary.call('Status.Leader', { Datacenter }, signal);
    });
    this.#followers = new Followers({
      ...parts,
      contact: this.#contact,
      from: parts.primary.datacenter,
      token: () => parts.primary.replicationToken,
      reasonOf: (error) => reasonOf(error, parts.primary),
      followed: parts.primary.isHere ? [] : followed,
    });
  }

  get aclStatus(): ACLReplicationStatus {
    return this.#acl.status(this.#followers, this.#contact);
  }

  /** The status of each replicator. It is empty in the primary and while this server is not the leader. */
  get states(): readonly CopyState[] {
    return this.#followers.states;
  }

  start(): void {
    this.#followers.start();
  }

  stop(): void {
    this.#followers.stop();
  }
}
