// Tests that the verdict and the timeline give one answer about a restart loop, and when a loop ends.
import { expect, test } from 'vitest';
import { PlayedHost, type Setup } from './played-host.ts';

const server = { restartsAlways: true };
const worker = { ...server, services: [] };
const runs = (count: number, seconds: number, exitCode = 1): string =>
  Array<string>(count).fill(`start, wait ${seconds}, crash ${exitCode}`).join(', ');

test.each<[string, Setup, history: string, exitsInLoop: number | undefined]>([
  ['a server that crashes every 62 s', server, runs(3, 62), 3],
  ['a server that has crashed twice', server, runs(2, 62), undefined],
  ['a server that crashes at each start', server, runs(6, 1), 6],
  ['a server that crashes every 25 minutes', server, runs(3, 1_500), 3],
  [
    'a server that a user starts again every three minutes',
    server,
    `${'start, wait 20, die 1, wait 180, '.repeat(3)}${runs(1, 20)}`,
    undefined,
  ],
  ['a server that crashes every nine minutes for over an hour', server, runs(9, 540), 9],
  ['a server that crashes every 31 minutes', server, runs(5, 1_860), undefined],
  ['a server that gets SIGTERM from outside Docker', server, runs(3, 20, 143), 3],
  ['a server that prints its usage', server, runs(3, 1, 0), 3],
  [
    'a server with a successful run between its crashes',
    server,
    `${runs(2, 20)}, ${runs(1, 20, 0)}, ${runs(2, 20)}`,
    undefined,
  ],
  [
    'a server that a user has restarted',
    server,
    `${runs(2, 20)}, start, kill 15, die 1, stop, ${runs(2, 20)}`,
    undefined,
  ],
  ['a deployed worker that crashes every 62 s', { ...worker, deployed: 'server' }, `start, list, ${runs(3, 62)}`, 3],
  ['a worker that crashes every 59 s', worker, runs(3, 59), 3],
  ['a worker that exits every 62 s', worker, runs(3, 62), undefined],
  ['a worker that gets Ctrl-C', worker, runs(3, 20, 130), undefined],
  ['a worker with batches of 3 s', worker, runs(5, 3, 0), undefined],
])('%s', async (_, setup, history, exitsInLoop) => {
  const host = await PlayedHost.play(history, setup);
  const fault = exitsInLoop && 'restart-loop';
  expect([host.lastExit!.restartLoop?.exits, host.verdict.fault]).toEqual([exitsInLoop, fault]);
  expect((await host.play('start, wait 5')).verdict.fault).toBe(fault);
});

test.each([
  ['the shortest time', runs(3, 1), 10],
  ['twice the time between the last crashes', runs(3, 62), 124],
  ['the longest time', runs(3, 400), 600],
  ['a run of 30 s, if Docker has delayed the starts', `${runs(2, 1)}, wait 60, ${runs(1, 1)}`, 30],
  ['twice the last run, if Docker has delayed the starts', `${runs(2, 1)}, wait 60, ${runs(1, 20)}`, 40],
])('a loop ends after %s', async (_, history, seconds) => {
  const host = await PlayedHost.play(`${history}, start, wait ${seconds - 1}`, server);
  expect(host.verdict.fault).toBe('restart-loop');
  expect((await host.play('wait 2')).verdict).toEqual({ state: 'running' });
});

test('the timeline does not extend a loop over the time in which the container has worked', async () => {
  const { lastExit } = await PlayedHost.play(`${runs(4, 1)}, ${runs(1, 700)}`, server);
  expect(lastExit!.restartLoop).toEqual({ since: lastExit!.at, exits: 5 });
});
