/**
 * Long bodies are made in slices, between which everything else has its turn: a hundred thousand services would hold up
 * gossip, checks and DNS for seconds. Short ones are made at once.
 */
import { type Clock, inTurns } from '../../interfaces/index.ts';
import { ClientGone } from '../request.ts';
import { Body, type WithLayout } from '../response.ts';

/** Letters that are written as bytes at a time. Until then they are a chain of small texts, which collections copy. */
const sliceLettersMin = 64 * 1024;

/** What is known of a body that is to be made: a request has it. */
export interface BodyPlan extends WithLayout {
  readonly clock: Clock;
  /** Whether the client has gone. */
  readonly abandoned?: boolean;
}

/** {@link joinPieces} for the one who asks alone: given up with {@link ClientGone} when that one has gone. */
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
 * Joins texts to a body. What they are made of must not change meanwhile.
 * @returns a promise when others have their turn meanwhile.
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
