import { expect, test } from 'vitest';
import { type LogEntry, logTypes } from '../../../../../src/cluster/raft/index.ts';
import { LogContents } from '../../../../../src/cluster/raft/storage/log-contents.ts';
import { command } from '../support.ts';

const noop = (index: number, term: number): LogEntry => ({ ...command(index, '', term), Type: logTypes.noop });

test.each([
  ['continues the term', command(3, 'c', 2), undefined],
  ['starts a new term', noop(3, 3), undefined],
  ['starts a new term with a configuration', { ...noop(3, 3), Type: logTypes.configuration }, undefined],
  ['repeats an entry', command(2, 'b', 2), undefined],
  ['follows a gap', command(4, 'd', 3), undefined],
  ['has another term for an entry', noop(2, 3), 2],
  ['has another command for an entry', command(2, 'other', 2), 2],
  ['continues a term that has started elsewhere', command(3, 'c', 3), 2],
  ['continues such a term with a barrier', { ...noop(3, 3), Type: logTypes.barrier }, 2],
  ['returns to an earlier term', command(3, 'c', 1), 1],
])('the contradiction of a second file that %s', (_, entry, index) => {
  const contents = new LogContents({ isDamaged: true });
  contents.add('first', noop(1, 2));
  contents.add('first', command(2, 'b', 2));
  contents.add('second', entry);
  expect(contents.findContradiction()?.index).toBe(index);
});
