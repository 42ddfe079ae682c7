// Tests which events of the timeline are marked as part of an orderly stop, or as the changes of a flapping check.
import { expect, test } from 'vitest';
import type { TimelineEvent } from '../../../../src/base/model/index.ts';
import { withFlapping, withStops } from '../../../../src/host/containers/index.ts';

const steps = {
  start: { kind: 'started' },
  register: { kind: 'registered' },
  signal: { kind: 'stopping' },
  reload: { kind: 'stopping', isReload: true },
  stop: { kind: 'ended', cause: 'stopped' },
  crash: { kind: 'ended', cause: 'crashed' },
  fail: { kind: 'turned', from: 'passing', to: 'critical' },
  pass: { kind: 'turned', from: 'critical', to: 'passing' },
  output: { kind: 'turned', from: 'critical', to: 'critical' },
  first: { kind: 'turned', from: 'critical', to: 'passing', hadResult: false },
  replace: { kind: 'check-set', from: 'passing', to: 'critical' },
  'fail-b': { kind: 'turned', from: 'passing', to: 'critical', container: 'b', serviceId: 'b' },
  'fail-tcp': { kind: 'turned', from: 'passing', to: 'critical', check: 'tcp' },
} as const satisfies Record<string, Partial<TimelineEvent>>;

/** Each step of a history is a name and a time in seconds. */
function eventsOf(history: string): TimelineEvent[] {
  return history.split(', ').map((step, index) => {
    const [name, seconds] = step.split(' ') as [keyof typeof steps, string];
    const subject = { container: 'a', service: 'orders', serviceId: 'a', check: 'http' };
    return { index, at: Number(seconds) * 1000, ...subject, ...steps[name] };
  });
}

test.each<[string, history: string, markedSeconds: number[]]>([
  ['docker stop', 'fail 1, signal 10, fail 11, stop 20, fail 21', [10, 11, 20, 21]],
  ['an exit without a signal', 'fail 17, fail 18, stop 20', [18, 20]],
  ['an exit after a reload', 'reload 10, fail 11, stop 20', [20]],
  ['an exit long after an ignored signal', 'signal 10, fail 11, stop 130', [130]],
  ['a crash', 'signal 10, fail 19, crash 20, fail 21', []],
  ['a start after a stop', 'stop 10, start 11, fail 12', [10]],
  ['a registration after a missed start', 'stop 10, register 11, fail 12', [10]],
  ['a passing check after a missed start', 'stop 10, pass 11, fail 12', [10]],
  ['a check that passes during a stop', 'signal 10, pass 11, fail 12, stop 20', [10, 11, 12, 20]],
  ['a start after a missed exit', 'signal 10, start 11, fail 12, stop 20', [20]],
  ['a stop that has not ended', 'fail 900, signal 990, fail 991', [990, 991]],
  ['a signal that the container has ignored', 'signal 10, fail 11', []],
  ['a crash after a recent signal', 'signal 990, crash 991, fail 992', []],
  ['the stop of another container', 'signal 10, fail-b 11, stop 20, fail-b 21', [10, 20]],
])('the events that are marked as part of a stop after %s', (_, history, markedSeconds) => {
  const marked = withStops(eventsOf(history), 1_000_000).filter(({ isDuringStop }) => isDuringStop);
  expect(marked.map(({ at }) => at / 1000)).toEqual(markedSeconds);
});

test.each<[string, history: string, TimelineEvent['flapping']]>([
  ['three changes', 'fail 1, pass 2, fail 3', undefined],
  ['four changes', 'fail 1, pass 2, fail 3, pass 4', { changes: 4, until: 601_000 }],
  ['five changes', 'fail 1, pass 2, fail 3, pass 4, fail 5', { changes: 5, until: 602_000 }],
  ['four changes that span ten minutes', 'fail 1, pass 2, fail 3, pass 601', undefined],
  ['a first result and three changes', 'first 1, fail 2, pass 3, fail 4', undefined],
  ['three changes and a new output', 'fail 1, pass 2, fail 3, output 4', undefined],
  ['three changes and a replacement', 'pass 1, fail 2, pass 3, replace 4', undefined],
  ['changes of two services', 'pass 1, fail 2, pass 3, fail-b 4', undefined],
  ['changes of two checks', 'pass 1, fail 2, pass 3, fail-tcp 4', undefined],
])('the mark of a flapping check after %s', (_, history, flapping) => {
  expect(withFlapping(eventsOf(history)).at(-1)!.flapping).toEqual(flapping);
});
