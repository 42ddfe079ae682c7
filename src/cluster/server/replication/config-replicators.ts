/** Replicates the primary's config entries, intentions and federation states. */
import type { Clock } from '../../../base/interfaces/index.ts';
import { runSliced } from '../../../base/lib/index.ts';
import {
  CallError,
  type ConfigEntry,
  type FederationState,
  type Intention,
  type TxnOp,
} from '../../../base/model/index.ts';
import { sameRecord, type StateStore } from '../../state/index.ts';
import type { CommandLog } from '../log/command-log.ts';
import type { Primary } from '../primary/routing.ts';
import { configEntryId, configEntryWrites } from './config-entry-write-order.ts';
import { batches } from './diff.ts';
import type { Replicator } from './replicator-runner.ts';
import { intentionRight, serviceRight } from './token-permission-check.ts';
import { type Command, createReplicator } from './round.ts';

/**
 * The maximum number of intention operations per transaction. It is high so that the deletion of an intention and the
 * write of its replacement are normally atomic.
 */
const intentionsPerCommand = 1024;
/** The maximum size of the strings in one transaction, in bytes. It is half the size limit of a command. */
const intentionBytesPerCommand = 16 * 1024 * 1024;

interface ReplicatorDeps {
  readonly primary: Primary;
  readonly store: StateStore;
  readonly log: CommandLog;
  readonly clock: Clock;
}

/** Indexes are specific to each datacenter, so comparisons ignore them. */
const indexes: ReadonlySet<string> = new Set(['CreateIndex', 'ModifyIndex']);
const isSame = (a: object, b: object): boolean => sameRecord(a, b, indexes);

export function configEntryReplicator(deps: ReplicatorDeps): Replicator {
  const { primary, store, log } = deps;
  return createReplicator<ConfigEntry, ConfigEntry>(
    {
      name: 'config entries',
      right: serviceRight,
      list: async (baseRequest, signal) => {
        const { Index, Entries } = await primary.call('ConfigEntry.ListAll', baseRequest, signal);
        return { Index, records: Entries };
      },
      localRecords: () => store.configEntries.all,
      idOf: configEntryId,
      isSame,
      commands: (difference) =>
        configEntryWrites(
          difference,
          () => store.configEntries.all,
          (write) => {
            store.configEntries.requireChainsWithinLimit(write);
            return log.propose({ type: 'ConfigEntry', request: { Datacenter: primary.datacenter, ...write } });
          },
        ),
    },
    deps,
  );
}

export function intentionReplicator(deps: ReplicatorDeps): Replicator {
  const { primary, store, log, clock } = deps;
  return createReplicator<Intention, Intention>(
    {
      name: 'intentions',
      right: intentionRight,
      list: async (baseRequest, signal) => {
        const { Index, Intentions } = await primary.call('Intention.List', baseRequest, signal);
        return { Index, records: Intentions };
      },
      localRecords: () => store.intentions.list().result,
      idOf: ({ ID }) => ID.toLowerCase(),
      isSame,
      async *commands({ changed, removed }) {
        const Datacenter = primary.datacenter;
        const conflicting = await runSliced(clock, conflictingIntentions(store, changed));
        const ops: readonly TxnOp[] = [
          ...[...new Set([...removed, ...conflicting])].map(
            ({ ID }) => ({ Intention: { Datacenter, Op: 'delete', Intention: { ID } } }) as const,
          ),
          ...changed.map((one) => ({ Intention: { Datacenter, Op: 'update', Intention: one } }) as const),
        ];
        for (const Ops of batches(ops, intentionBytesPerCommand, intentionOpBytes)) {
          yield async () => {
            const { Errors } = await log.propose({ type: 'Txn', request: { Datacenter, Ops } });
            const [first] = Errors ?? [];
            if (first !== undefined) throw new CallError(first.What);
          };
        }
      },
    },
    deps,
  );
}

/** Returns the size of an operation's strings. The minimum size limits a batch to `intentionsPerCommand` operations. */
function intentionOpBytes(op: TxnOp): number {
  const { Meta, ...fields }: Partial<Intention> = op.Intention?.Intention ?? {};
  let bytes = 0;
  for (const value of [...Object.values(fields), ...Object.entries(Meta ?? {}).flat()]) {
    if (typeof value === 'string') bytes += Buffer.byteLength(value);
  }
  return Math.max(bytes, intentionBytesPerCommand / intentionsPerCommand);
}

/**
 * Returns the local intentions that have the same source and destination as a different, changed intention. They must
 * be deleted first, because each source-destination pair must be unique. Such a conflict occurs, for example, when two
 * intentions swap their pairs.
 */
function* conflictingIntentions(
  store: StateStore,
  changed: readonly Intention[],
): Generator<void, readonly Intention[]> {
  const conflicting: Intention[] = [];
  for (const next of changed) {
    const one = store.intentions.getBySourceAndDestination(next);
    if (one !== undefined && one.ID.toLowerCase() !== next.ID.toLowerCase()) conflicting.push(one);
    yield;
  }
  return conflicting;
}

export function federationStateReplicator(deps: ReplicatorDeps): Replicator {
  const { primary, store, log } = deps;
  return createReplicator<FederationState, FederationState>(
    {
      name: 'federation states',
      list: async (baseRequest, signal) => {
        const { Index, States } = await primary.call('FederationState.List', baseRequest, signal);
        return { Index, records: States };
      },
      localRecords: () => store.federationStates.list().result,
      idOf: ({ Datacenter }) => Datacenter.toLowerCase(),
      isSame,
      async *commands({ changed, removed }) {
        const Datacenter = primary.datacenter;
        const write =
          (Op: 'upsert' | 'delete', State: FederationState): Command =>
          () =>
            log.propose({ type: 'FederationState', request: { Datacenter, Op, State } });
        yield* removed.map((state) => write('delete', state));
        yield* changed.map((state) => write('upsert', state));
      },
    },
    deps,
  );
}
