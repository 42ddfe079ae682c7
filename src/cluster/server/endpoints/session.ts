/** Handles `Session.*`. A session is a lease that can hold locks. */
import { formatGoDuration, GoDurationError, parseGoDuration } from '../../../base/codec/index.ts';
import type { Random } from '../../../base/interfaces/index.ts';
import { nsPerMs } from '../../../base/lib/index.ts';
import {
  CallError,
  sessionBehaviors,
  type SessionRequest,
  type SessionSpecificRequest,
} from '../../../base/model/index.ts';
import { type EndpointDependencies, type Handlers, queryMeta, timed } from '../endpoint-context.ts';
import type { SessionTimers } from '../leader/session-timers.ts';

/** The minimum session TTL, in ms (`session_ttl_min`). */
export const sessionTtlMinMsDefault = 10_000;
/** The maximum session TTL, in ns. */
const ttlNsMax = 24 * 3600e9;
const applySample: readonly string[] = ['session', 'apply'];
const renewSample: readonly string[] = ['session', 'renew'];

export function sessionHandlers(
  endpoint: EndpointDependencies,
  duties: { readonly timers: SessionTimers; readonly random: Random; readonly ttlMinMs: number },
): Handlers<'Session.Apply' | 'Session.Get' | 'Session.List' | 'Session.NodeSessions' | 'Session.Renew'> {
  const { store, queries, log } = endpoint;
  const unusedId = (): string => {
    for (;;) {
      const id = duties.random.uuid();
      if (store.session(id).result === null) return id;
    }
  };
  return {
    'Session.Apply': async (request) => {
      const valid = validated(request, duties.ttlMinMs);
      // Destroying an unknown session needs no permission, so it must not reach the log.
      if (valid.Op === 'destroy' && store.session(valid.Session.ID!).result === null) return '';
      // The leader generates the ID, so that applying the log entry is deterministic.
      const Session = valid.Op === 'create' ? { ...valid.Session, ID: unusedId() } : valid.Session;
      const command = { type: 'Session', request: { ...valid, Session } } as const;
      return await timed(endpoint, applySample, async () => (await log.propose(command)) ?? '');
    },
    'Session.Get': (request, signal) =>
      queries.run(
        request,
        (watch) => {
          const { index, result } = store.session(idOf(request), watch);
          return { ...queryMeta(endpoint, index), Sessions: result };
        },
        signal,
      ),
    'Session.List': (request, signal) =>
      queries.run(
        request,
        (watch) => {
          const { index, result } = store.sessions(watch);
          return { ...queryMeta(endpoint, index), Sessions: result };
        },
        signal,
      ),
    'Session.NodeSessions': (request, signal) =>
      queries.run(
        request,
        (watch) => {
          const { index, result } = store.nodeSessions(request.Node, watch);
          return { ...queryMeta(endpoint, index), Sessions: result };
        },
        signal,
      ),
    'Session.Renew': async (request) =>
      await timed(endpoint, renewSample, async () => {
        const { index, result } = store.session(idOf(request));
        if (result !== null) duties.timers.renew(result[0]);
        // Consul leaves `LastContact` and `KnownLeader` unset in this response.
        return { Index: index, LastContact: 0, KnownLeader: false, Sessions: result };
      }),
  };
}

function idOf(request: SessionSpecificRequest): string {
  return request.SessionID || request.Session || '';
}

/** @throws CallError with Consul's message. */
function validated(request: SessionRequest, ttlMinMs: number): SessionRequest {
  const { Op, Session } = request;
  if (Op !== 'create' && Op !== 'destroy') throw new CallError(`Invalid Session operation '${String(Op)}'`);
  if (Op === 'destroy' && !Session.ID) throw new CallError('Must provide ID');
  if (Op === 'create' && !Session.Node) throw new CallError('Must provide Node');
  const Behavior = Session.Behavior || 'release';
  if (!(sessionBehaviors as readonly string[]).includes(Behavior)) {
    throw new CallError(`Invalid Behavior setting '${Behavior}'`);
  }
  if (Session.TTL) {
    const ttlNs = parseTtlNs(Session.TTL);
    if (ttlNs !== 0 && (ttlNs < ttlMinMs * nsPerMs || ttlNs > ttlNsMax)) {
      const range = `[${formatGoDuration(ttlMinMs * nsPerMs)}=${formatGoDuration(ttlNsMax)}]`;
      throw new CallError(`Invalid Session TTL '${ttlNs}', must be between ${range}`);
    }
  }
  return { ...request, Session: { ...Session, Behavior } };
}

function parseTtlNs(text: string): number {
  try {
    return parseGoDuration(text);
  } catch (error) {
    if (error instanceof GoDurationError) throw new CallError(`Session TTL '${text}' invalid: ${error.message}`);
    throw error;
  }
}
