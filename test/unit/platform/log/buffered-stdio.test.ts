import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { logBufferBytesMax, BufferedStdio } from '../../../../src/platform/log/buffered-stdio.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** Creates a LogOutput on a fake file descriptor that accepts `room` bytes and then fails with `code`. */
function open(code: string, room: number) {
  const device = { text: '', room };
  const output = new BufferedStdio((bytes) => {
    if (device.room === 0) throw Object.assign(new Error(code), { code });
    const accepted = Math.min(bytes.length, device.room);
    device.room -= accepted;
    device.text += Buffer.from(bytes.subarray(0, accepted)).toString();
    return accepted;
  });
  return { device, output };
}

test('a slow reader receives all lines in order', () => {
  const { device, output } = open('EAGAIN', 2);
  expect([output.write('one\n'), output.write('two\n')]).toEqual(['accepted', 'accepted']);
  device.room = Infinity;
  vi.runAllTimers();
  expect(device.text).toBe('one\ntwo\n');
});

test('after the buffer overflows, lines are dropped until the buffer is empty', () => {
  const { device, output } = open('EAGAIN', 0);
  const line = `${'x'.repeat(1023)}\n`;
  for (let bytes = 0; bytes < logBufferBytesMax; bytes += line.length) expect(output.write(line)).toBe('accepted');
  expect(output.write('lost\n')).toBe('dropped');
  device.room = Infinity;
  vi.runAllTimers();
  expect(output.write('next\n')).toBe('accepted');
  expect(device.text).toHaveLength(logBufferBytesMax + 'next\n'.length);
});

test('after a full disk has cut off a line, the next line starts with a line break', () => {
  const { device, output } = open('ENOSPC', 2);
  expect([output.write('one\n'), output.write('two\n')]).toEqual(['dropped', 'dropped']);
  device.room = Infinity;
  output.write('three\n');
  expect(device.text).toBe('on\nthree\n');
});

test('flushing stops waiting for a reader that never reads', async () => {
  const { output } = open('EAGAIN', 0);
  output.write('one\n');
  const flushed = output.flushed();
  await vi.advanceTimersByTimeAsync(2_000);
  await expect(flushed).resolves.toBeUndefined();
});
