/**
 * Builds large bodies in time slices, because encoding 100,000 services at once would block gossip, checks and DNS for
 * seconds. Small bodies are built synchronously.
 */
import { type Clock, inTurns } from '../../interfaces/index.ts';
import { ClientGone } from '../request.ts';
import { Body, type WithLayout } from '../response.ts';

/**
 * The number of characters that are converted to bytes at a time. Until then they form a rope of small strings, which
 * the garbage collector has to copy.
 */
const sliceLettersMin = 64 * 1024;

/** The context for building a body. `ApiRequest` implements it. */
export interface BodyPlan extends WithLayout {
  readonly clock: Clock;
  /** Whether the client has disconnected. */
  readonly abandoned?: boolean;
}

/**
 * Like {@link joinChunks}, for a body that is not shared. Throws {@link ClientDisconnectedError} if the client
 * disconnects.
 */
export function joinPiecesFor(plan: BodyPlan, pieces: Iterable<string>): Body | Promise<Body> {
  return joinPieces(whileAsked(plan, pieces), plan.clock);
}

function* whileAsked(plan: BodyPlan, pieces: Iterable<string>): Generator<string, void> {
  for (const piece of pieces) {
    if (plan.abandoned === true) throw new ClientGone();
    yield piece;
  }
}

/**
 * Joins strings into a body. Their source data must not change until the body is complete.
 * @returns a promise if the work needs more than one time slice.
 */
export function joinPieces(pieces: Iterable<string>, clock: Clock): Body | Promise<Body> {
  return inTurns(clock, joining(pieces));
}

function* joining(pieces: Iterable<string>): Generator<void, Body> {
  const slices: Buffer[] = [];
  let text = '';
  for (const piece of pieces) {
    text += piece;
    if (text.length >= sliceLettersMin) {
      slices.push(Buffer.from(text, 'utf8'));
      text = '';
    }
    yield;
  }
  if (slices.length === 0) return new Body(text);
  slices.push(Buffer.from(text, 'utf8'));
  return new Body(slices);
}
