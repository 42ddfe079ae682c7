import { describe, expect, test } from 'vitest';
import { replaySnapshot, Snapshot } from '../../../../../src/cluster/gossip/serf/snapshot.ts';
import { silentLogger } from '../../../../helpers/logger.ts';
import { MemoryAppendFile } from '../../../../helpers/sim/memory-append-file.ts';
import { VirtualClock } from '../../../../helpers/sim/virtual-clock.ts';

const replay = (text: string, rejoinAfterLeave = false) => {
  const { alive, addresses: _, ...times } = replaySnapshot(text, { rejoinAfterLeave, clock: new VirtualClock() });
  return { alive: Object.fromEntries(alive), ...times };
};

describe('reading a snapshot', () => {
  test('the address of a failed member is kept, and all addresses are dropped after this node has left', () => {
    const addressesOf = (text: string) =>
      Object.fromEntries(replaySnapshot(text, { rejoinAfterLeave: false, clock: new VirtualClock() }).addresses);
    const text = 'alive: a 10.0.0.1:7946\nnot-alive: a\n';
    expect([addressesOf(text), addressesOf(`${text}leave\n`)]).toEqual([{ a: '10.0.0.1:7946' }, {}]);
  });

  test('reading a snapshot returns the alive members and the clocks', () => {
    const text = [
      'alive: a 10.0.0.1:7946',
      'clock: 3',
      'alive: with space [fd00::1]:8301',
      'alive: b 10.0.0.2:7946',
      'not-alive: b',
      'event-clock: 7',
      'coordinate: {}',
      '# a comment',
      'query-clock: 9',
      'clock: 5',
      '',
    ].join('\n');
    expect(replay(text)).toEqual({
      alive: { a: '10.0.0.1:7946', 'with space': '[fd00::1]:8301' },
      memberTime: 5,
      eventTime: 7,
      queryTime: 9,
    });
  });

  const left = 'alive: a 10.0.0.1:1\nclock: 4\nevent-clock: 2\nleave\n';

  test('reading a snapshot returns an empty state after a leave', () => {
    expect(replay(left)).toEqual({ alive: {}, memberTime: 0, eventTime: 0, queryTime: 0 });
  });

  test('if rejoinAfterLeave is set, reading a snapshot ignores the recorded leave', () => {
    expect(replay(left, true)).toEqual({ alive: { a: '10.0.0.1:1' }, memberTime: 4, eventTime: 2, queryTime: 0 });
  });

  test.each([
    ['a line truncated by a crash', 'alive: a 10.0.0.1:1\nalive: b 10.0'],
    ['unknown and malformed lines', 'alive: a 10.0.0.1:1\nfoo: bar\nalive:\nclock: x\nclock: 99999999999999999999\n'],
  ])('reading a snapshot skips %s', (_, text) => {
    expect(replay(text)).toEqual({ alive: { a: '10.0.0.1:1' }, memberTime: 0, eventTime: 0, queryTime: 0 });
  });
});

describe('writing a snapshot', () => {
  function setUp(options: { readonly text?: string; readonly rejoinAfterLeave?: boolean } = {}) {
    const { text = '', rejoinAfterLeave = false } = options;
    const clock = new VirtualClock();
    const file = new MemoryAppendFile(text);
    let memberTime = 1;
    const snapshot = new Snapshot({
      file,
      text,
      clock,
      logger: silentLogger,
      rejoinAfterLeave,
      memberClock: () => memberTime,
    });
    const setMemberTime = (time: number): void => {
      memberTime = time;
      snapshot.memberTimeAdvanced();
    };
    return { clock, file, snapshot, setMemberTime };
  }

  test('writing a snapshot appends a line for each change', async () => {
    const { clock, file, snapshot, setMemberTime } = setUp();
    snapshot.memberAlive('a', '10.0.0.1:7946');
    snapshot.memberAlive('b', '10.0.0.2:7946');
    snapshot.memberNotAlive('b');
    snapshot.recordEvent(4);
    snapshot.recordEvent(4);
    snapshot.recordQuery(2);
    setMemberTime(6);
    clock.advanceSync(499);
    expect(file.text).not.toContain('\nclock:');
    clock.advanceSync(1001);
    expect(file.text).toBe(
      'alive: a 10.0.0.1:7946\nalive: b 10.0.0.2:7946\nnot-alive: b\nevent-clock: 4\nquery-clock: 2\nclock: 5\n',
    );
    setMemberTime(7);
    await snapshot.stop();
    expect(file.text.endsWith('clock: 6\n')).toBe(true);
    expect(clock.pendingTimers).toBe(0);
  });

  test('after a leave, only clock changes are appended to the snapshot', async () => {
    const { file, snapshot } = setUp();
    snapshot.memberAlive('a', '10.0.0.1:1');
    await snapshot.leave();
    snapshot.memberNotAlive('a');
    snapshot.recordEvent(3);
    expect(file.text).toBe('alive: a 10.0.0.1:1\nleave\nevent-clock: 3\n');
    file.crash();
    expect(file.text).toBe('alive: a 10.0.0.1:1\nleave\n');
  });

  test('writing a snapshot prevents line injection through a member name', () => {
    const { file, snapshot } = setUp();
    snapshot.memberAlive('evil\nleave', '10.0.0.1:1');
    snapshot.memberNotAlive('evil\nleave');
    expect(file.text).toBe('');
  });

  test('writing a snapshot compacts a large file without changing its state', () => {
    const { file, snapshot } = setUp();
    snapshot.memberAlive('stays', '10.0.0.9:1');
    let largest = 0;
    for (let i = 0; i < 20_000; i++) {
      snapshot.memberAlive(`n${i % 10}`, '10.0.0.1:7946');
      snapshot.memberNotAlive(`n${i % 10}`);
      snapshot.recordEvent(i);
      largest = Math.max(largest, file.text.length);
    }
    expect(largest).toBeLessThanOrEqual(128 * 1024);
    expect(replay(file.text)).toMatchObject({ alive: { stays: '10.0.0.9:1' }, eventTime: 19_999 });
  });

  test.each([false, true])('compaction preserves a recorded leave (rejoin: %s)', async (rejoinAfterLeave) => {
    const { file, snapshot } = setUp({ rejoinAfterLeave });
    snapshot.memberAlive('a', '10.0.0.1:1');
    await snapshot.leave();
    for (let i = 1; i < 20_000; i++) snapshot.recordEvent(i);
    expect(Object.keys(replay(file.text, rejoinAfterLeave).alive)).toEqual(rejoinAfterLeave ? ['a'] : []);
  });

  test('writing a snapshot repairs a file that was truncated by a crash', () => {
    const { file, snapshot } = setUp({ text: 'alive: a 10.0.0.1:1\nalive: b 10.0' });
    snapshot.memberAlive('c', '10.0.0.3:1');
    expect(replay(file.text).alive).toEqual({ a: '10.0.0.1:1', c: '10.0.0.3:1' });
  });
});
