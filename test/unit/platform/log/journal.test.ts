import { fstatSync } from 'node:fs';
import { expect, test } from 'vitest';
import { asJournalError, isJournal } from '../../../../src/platform/log/journal.ts';

test('a descriptor is the journal only if JOURNAL_STREAM names its device and inode', () => {
  const { dev, ino } = fstatSync(1, { bigint: true });
  expect(isJournal(1, { JOURNAL_STREAM: `${dev}:${ino}` })).toBe(true);
  expect(isJournal(1, { JOURNAL_STREAM: `${dev}:${ino + 1n}` })).toBe(false);
  expect(isJournal(1, {})).toBe(false);
});

test('each line of an error gets the priority', () => {
  expect(asJournalError('==> failed:\n\t* reason\n\n')).toBe('<3>==> failed:\n<3>\t* reason\n\n');
});
