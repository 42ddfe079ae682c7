/** What we ask recursors, and what they answer: dns-packet writes the one and reads the other. */
import { type Answer, decode, encode, RECURSION_DESIRED } from 'dns-packet';
import { messageBytesMax, writeMessage } from '../wire/message-writer.ts';
import { headerBytes, noBytes, type Query, type ResourceRecord } from '../wire/message.ts';
import { type Name, parseName } from '../wire/name.ts';
import { recordBody } from '../wire/record-data.ts';
import type { OutgoingQuery } from './recursor.ts';

/** The question for a host name; null for the rare one with a dot inside a label, which dns-packet cannot write. */
export function questionFor(name: Name, type: 'A' | 'AAAA', id: number): OutgoingQuery | null {
  const text = Buffer.from(name.text, 'latin1').toString();
  const packet = encode({ type: 'query', id, flags: RECURSION_DESIRED, questions: [{ type, name: text }] });
  return packet.subarray(headerBytes, -4).equals(name.wire) ? { packet, questionEnd: packet.length } : null;
}

/** The records of an answer. @throws Error when it cannot be read. */
export function answersOf(message: Buffer): ResourceRecord[] {
  return (decode(message).answers ?? []).map(recordOf);
}

/** An answer on its way to the client: the very bytes, but with compressed names, or without, as in our own answers. */
export function forwarded(message: Buffer, query: Query, compress: boolean): Buffer {
  try {
    const read = decode(message);
    // dns-packet writes names in full.
    const inFull = encode(read);
    const { questions = [], answers = [], authorities = [], additionals = [] } = read;
    if (!compress) {
      // Questions are never compressed: another one has a name that dns-packet cannot hold, as its records may have.
      const questionEnd = headerBytes + (questions.length === 0 ? 0 : query.name.wire.length + 4);
      const isSame = inFull.subarray(0, questionEnd).equals(message.subarray(0, questionEnd));
      return isSame && inFull.length <= messageBytesMax ? inFull : message;
    }
    // The same bytes again: no name was compressed, and nothing was lost on the way.
    if (!inFull.equals(message)) return message;
    const sections = {
      answer: answers.map(recordOf),
      authority: authorities.map(recordOf),
      additional: additionals.map(recordOf),
    };
    const question = questions.length === 0 ? null : query;
    return writeMessage(query.id, message.readUInt16BE(2), question, sections, { compress });
  } catch {
    // A truncated message may end anywhere, and there are more kinds of records than dns-packet knows.
    return message;
  }
}

/** A record that dns-packet has read. */
function recordOf(answer: Answer): ResourceRecord {
  const owner = nameOf(answer.name);
  switch (answer.type) {
    case 'CNAME':
    case 'NS':
    case 'PTR':
      return { ...withNames({ ...answer, data: '.' }, [answer.data]), owner };
    case 'MX':
      return { ...withNames({ ...answer, data: { ...answer.data, exchange: '.' } }, [answer.data.exchange]), owner };
    case 'SRV':
      return { ...withNames({ ...answer, data: { ...answer.data, target: '.' } }, [answer.data.target]), owner };
    case 'SOA': {
      const { mname, rname, ...numbers } = answer.data;
      const { data, ...fields } = recordBody({ ...answer, data: { ...numbers, mname: '.', rname: '.' } });
      return { ...fields, owner, head: noBytes, names: [nameOf(mname), parseName(rname)], tail: data.subarray(2) };
    }
    default:
      return { ...withNames(answer, []), owner };
  }
}

/** @param answer with the root in the place of its last names. */
function withNames(answer: Answer, names: readonly string[]): Omit<ResourceRecord, 'owner'> {
  const { data, ...fields } = recordBody(answer);
  return { ...fields, head: data.subarray(0, data.length - names.length), names: names.map(nameOf), tail: noBytes };
}

/** dns-packet's names have no escapes, apart from dots in SOA's mailbox. */
function nameOf(text: string): Name {
  return parseName(text.replaceAll('\\', '\\\\'));
}
