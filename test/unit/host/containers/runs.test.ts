// Tests what exit codes and signal names mean.
import { expect, test } from 'vitest';
import { mayBeJob, requestOfSignal, signalNumber, signalOfExit } from '../../../../src/host/containers/index.ts';

test.each([
  [1, undefined],
  [128, undefined],
  [129, 1],
  [192, 64],
  [193, undefined],
])('the exit code %i stands for the signal %s', (exitCode, signal) => {
  expect(signalOfExit(exitCode)).toBe(signal);
});

test.each([
  ['15', 15],
  ['SIGTERM', 15],
  ['winch', 28],
  ['SIGRTMIN+3', 37],
  ['RTMAX-1', 63],
  ['SIGNONE', undefined],
])('the stop signal %s has the number %s', (name, number) => {
  expect(signalNumber(name)).toBe(number);
});

test('a signal that Podman does not name counts as a stop', () => {
  expect(requestOfSignal('', undefined)).toBe('stop');
});

test.each([
  ['on-failure', false, true],
  ['unless-stopped', false, false],
  ['no', true, false],
])('with the restart policy %s and callers (%s), a container may be a job: %s', (policy, acceptsCalls, isJob) => {
  expect(mayBeJob(policy, acceptsCalls)).toBe(isJob);
});
