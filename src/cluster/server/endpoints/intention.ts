/** Handles `Intention.*`. Intentions define which services may connect to each other. */
import { blake2b256 } from '../../../base/codec/index.ts';
import type { Random } from '../../../base/interfaces/index.ts';
import { messageOf, multiErrorText } from '../../../base/lib/index.ts';
import {
  CallError,
  defaultNamespace,
  type Intention,
  intentionCoversSource,
  intentionFilterFields,
  intentionNotFound,
  intentionPrecedence,
  intentionProblems,
  type IntentionRequest,
} from '../../../base/model/index.ts';
import { type EndpointDependencies, type Handlers, queryMeta, timed } from '../endpoint-context.ts';
import { filterOf, select } from '../result-filter.ts';

const applySample: readonly string[] = ['consul', 'intention', 'apply'];

/** @param options.allowsByDefault whether a connection that matches no intention is allowed. */
export function intentionHandlers(
  endpoint: EndpointDependencies,
  { random, allowsByDefault }: { readonly random: Random; readonly allowsByDefault: boolean },
): Handlers<'Intention.Apply' | 'Intention.Get' | 'Intention.List' | 'Intention.Match' | 'Intention.Check'> {
  const { store, queries, log, clock } = endpoint;

  /** Fills in IDs and timestamps on the leader, so that applying the log entry is deterministic. */
  const complete = (request: IntentionRequest): Partial<Intention> => {
    const requested = request.Intention;
    const now = new Date(clock.wallMs()).toISOString();
    switch (request.Op) {
      case 'create':
        if (requested.ID) throw new CallError('ID must be empty when creating a new intention');
        return normalizeIntention({ ...requested, ID: random.uuid(), CreatedAt: now, UpdatedAt: now });
      case 'update':
        requireExisting('modify', requested.ID ?? '');
        return normalizeIntention({ ...requested, UpdatedAt: now });
      case 'delete':
        requireExisting('delete', requested.ID ?? '');
        return { ID: requested.ID ?? '' };
      default:
        throw new CallError(`Invalid Intention operation: ${String(request.Op)}`);
    }
  };

  const requireExisting = (verb: string, id: string): void => {
    let stored: Intention | undefined;
    try {
      stored = store.intentions.get(id).result;
    } catch (error) {
      throw new CallError(`Intention lookup failed: ${messageOf(error)}`, { cause: error });
    }
    if (stored === undefined) throw new CallError(`Cannot ${verb} non-existent intention: '${id}'`);
  };

  return {
    'Intention.Apply': async (request) =>
      await timed(endpoint, applySample, async () => {
        const intention = complete(request);
        await log.propose({ type: 'Intention', request: { ...request, Intention: intention } });
        return request.Op === 'create' ? intention.ID! : '';
      }),
    'Intention.Get': (request, signal) =>
      queries.run(
        request,
        (watch) => {
          const { index, result } = store.intentions.get(request.IntentionID ?? '', watch);
          if (result === undefined) throw new CallError(intentionNotFound);
          return { ...queryMeta(endpoint, index), Intentions: [result] };
        },
        signal,
      ),
    'Intention.List': async (request, signal) => {
      const filter = filterOf(clock, request.Filter, intentionFilterFields);
      const reply = await queries.run(
        request,
        (watch) => {
          const { index, result } = store.intentions.list(watch);
          return { ...queryMeta(endpoint, index), Intentions: result };
        },
        signal,
      );
      const selected = select(clock, reply.Intentions, request.Filter ?? '', (one) => filter?.(one) ?? true);
      return { ...reply, Intentions: await selected };
    },
    'Intention.Match': (request, signal) => {
      const { Match } = request;
      if (!Match) throw new CallError('Match must be specified on args');
      return queries.run(
        request,
        (watch) => {
          const { index, result } = store.intentions.matchAll(Match.Type, Match.Entries, watch);
          return {
            ...queryMeta(endpoint, Math.max(index, 1)),
            Matches: result.map((found) => (found.length === 0 ? null : found)),
          };
        },
        signal,
      );
    },
    'Intention.Check': async (request) => {
      const { Check } = request;
      if (!Check) throw new CallError('Check must be specified on args');
      if (Check.SourceType !== 'consul') {
        throw new CallError(`unsupported SourceType: ${JSON.stringify(Check.SourceType)}`);
      }
      const destination = { Namespace: Check.DestinationNS, Name: Check.DestinationName };
      const decisive = store.intentions
        .match('destination', destination)
        .result.find((one) => intentionCoversSource(one, Check.SourceNS, Check.SourceName));
      return { Allowed: decisive === undefined ? allowsByDefault : decisive.Action === 'allow' };
    },
  };
}

/**
 * Applies defaults and validates the intention.
 * @throws CallError that lists all problems.
 */
function normalizeIntention(requested: Partial<Intention>): Partial<Intention> {
  const intention = {
    ...requested,
    Description: requested.Description ?? '',
    SourceNS: requested.SourceNS || defaultNamespace,
    SourceName: requested.SourceName ?? '',
    DestinationNS: requested.DestinationNS || defaultNamespace,
    DestinationName: requested.DestinationName ?? '',
    SourceType: requested.SourceType || 'consul',
    Action: requested.Action ?? '',
    DefaultAddr: requested.DefaultAddr ?? '',
    Meta: requested.Meta ?? {},
  };
  const problems = intentionProblems(intention);
  if (problems.length > 0) throw new CallError(multiErrorText(problems));
  return { ...intention, Precedence: intentionPrecedence(intention), Hash: contentHash(intention) };
}

function contentHash(intention: Partial<Intention>): Uint8Array {
  const pairs = Object.entries(intention.Meta ?? {}).sort(([a], [b]) => (a < b ? -1 : 1));
  const parts = [
    intention.ID,
    intention.Description,
    intention.SourceNS,
    intention.SourceName,
    intention.DestinationNS,
    intention.DestinationName,
    intention.SourceType,
    intention.Action,
    intention.DefaultAddr,
    ...pairs.flat(),
  ];
  return blake2b256(Buffer.from(parts.join(''), 'utf8'));
}
