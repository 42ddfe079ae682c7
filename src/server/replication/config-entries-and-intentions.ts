import { type Clock, inTurns } from '../../interfaces/index.ts';
/** Replicates the primary's config entries, intentions and federation states. */
import {
  CallError,
  type ConfigEntry,
  type ConfigEntryKind,
  type FederationState,
  type Intention,
  type TxnOp,
} from '../../model/index.ts';
import { sameRecord, type StateStore } from '../../state/index.ts';
import type { CommandLog } from '../log/command-log.ts';
import type { Primary } from '../primary-datacenter.ts';
import { batches } from './diff.ts';
import type { Followed } from './replicators.ts';
import { type Command, copying, requireRights } from './round.ts';

/**
 * The maximum number of intentions per transaction. An intention and its replacement should be in the same transaction.
 */
const intentionsPerCommand = 1024;

interface Parts {
  readonly primary: Primary;
  readonly store: StateStore;
  readonly log: CommandLog;
  readonly clock: Clock;
}

/** Indexes are specific to each datacenter, so comparisons ignore them. */
const indexes: ReadonlySet<string> = new Set(['CreateIndex', 'ModifyIndex']);
const isSame = (a: object, b: object): boolean => sameRecord(a, b, indexes);

const serviceRight = { Resource: 'service', Access: 'read', rule: 'service_prefix "" { policy = "read" }' } as const;
const intentionRight = {
  Resource: 'intention',
  Access: 'read',
  rule: 'service_prefix "" { policy = "read" intentions = "read" }',
} as const;

/** The config entry kinds in dependency order. */
const kindsInOrder: readonly ConfigEntryKind[] = [
  'proxy-defaults',
  'service-defaults',
  'service-resolver',
  'service-splitter',
  'service-router',
  'terminating-gateway',
  'ingress-gateway',
];

export function configEntries(parts: Parts): Followed {
  const { primary, store, log } = parts;
  const rank = ({ Kind }: ConfigEntry): number => kindsInOrder.indexOf(Kind);
  return copying<ConfigEntry, ConfigEntry>(
    {
      what: 'config entries',
      list: async (question, signal) => {
        const { Index, Entries } = await primary.call('ConfigEntry.ListAll', question, signal);
        return { Index, records: Entries };
      },
      here: () => store.configEntries.all,
      idOf: ({ Kind, Name }) => `${Kind}/${Name.toLowerCase()}`,
      isSame,
      async *commands({ changed, gone }, question, signal) {
        if (gone.length > 0) await requireRights(primary, question, [serviceRight], signal);
        const Datacenter = primary.datacenter;
        yield* untilAllFit(
          [
            ...gone
              .toSorted((a, b) => rank(b) - rank(a))
              .map((Entry) => ({ Datacenter, Op: 'delete', Entry }) as const),
            ...changed
              .toSorted((a, b) => rank(a) - rank(b))
              .map((Entry) => ({ Datacenter, Op: 'upsert', Entry }) as const),
          ],
          (request) => log.propose({ type: 'ConfigEntry', request }),
        );
      },
    },
    parts,
  );
}

/**
 * Yields the writes in order. An entry can be rejected because of another entry that has yet to be written or deleted,
 * so rejected writes are retried after the rest.
 * @throws the first CallError if all remaining writes are rejected.
 */
async function* untilAllFit<T>(
  requests: readonly T[],
  write: (request: T) => Promise<unknown>,
): AsyncGenerator<Command> {
  let pending = requests;
  while (pending.length > 0) {
    const refused: { readonly request: T; readonly error: CallError }[] = [];
    for (const request of pending) {
      yield async () => {
        try {
          await write(request);
        } catch (error) {
          if (!(error instanceof CallError)) throw error;
          refused.push({ request, error });
        }
      };
    }
    if (refused.length === pending.length) throw refused[0]!.error;
    pending = refused.map(({ request }) => request);
  }
}

export function intentions(parts: Parts): Followed {
  const { primary, store, log, clock } = parts;
  return copying<Intention, Intention>(
    {
      what: 'intentions',
      list: async (question, signal) => {
        const { Index, Intentions } = await primary.call('Intention.List', question, signal);
        return { Index, records: Intentions };
      },
      here: () => store.intentions.list().result,
      idOf: ({ ID }) => ID.toLowerCase(),
      isSame,
      async *commands({ changed, gone }, question, signal) {
        if (gone.length > 0) await requireRights(primary, question, [intentionRight], signal);
        const Datacenter = primary.datacenter;
        const inTheWay = await inTurns(clock, displaced(store, changed));
        const ops: readonly TxnOp[] = [
          ...[...new Set([...gone, ...inTheWay])].map(
            ({ ID }) => ({ Intention: { Datacenter, Op: 'delete', Intention: { ID } } }) as const,
          ),
          ...changed.map((one) => ({ Intention: { Datacenter, Op: 'update', Intention: one } }) as const),
        ];
        for (const Ops of batches(ops, intentionsPerCommand, () => 1)) {
          yield async () => {
            const { Errors } = await log.propose({ type: 'Txn', request: { Datacenter, Ops } });
            const [first] = Errors ?? [];
            if (first !== undefined) throw new CallError(first.What);
          };
        }
      },
    },
    parts,
  );
}

/**
 * Returns the local intentions whose source and destination another intention is about to take. The pairs are unique
 * and may have been swapped.
 */
function* displaced(store: StateStore, changed: readonly Intention[]): Generator<void, readonly Intention[]> {
  const inTheWay: Intention[] = [];
  for (const next of changed) {
    const one = store.intentions.between(next);
    if (one !== undefined && one.ID.toLowerCase() !== next.ID.toLowerCase()) inTheWay.push(one);
    yield;
  }
  return inTheWay;
}

export function federationStates(parts: Parts): Followed {
  const { primary, store, log } = parts;
  return copying<FederationState, FederationState>(
    {
      what: 'federation states',
      list: async (question, signal) => {
        const { Index, States } = await primary.call('FederationState.List', question, signal);
        return { Index, records: States };
      },
      here: () => store.federationStates.list().result,
      idOf: ({ Datacenter }) => Datacenter.toLowerCase(),
      isSame,
      async *commands({ changed, gone }) {
        const Datacenter = primary.datacenter;
        const write =
          (Op: 'upsert' | 'delete', State: FederationState): Command =>
          () =>
            log.propose({ type: 'FederationState', request: { Datacenter, Op, State } });
        yield* gone.map((state) => write('delete', state));
        yield* changed.map((state) => write('upsert', state));
      },
    },
    parts,
  );
}
