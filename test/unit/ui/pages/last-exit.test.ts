import { expect, test } from 'vitest';
import type { ContainerExit, TimelineEvent } from '../../../../src/base/model/index.ts';
import type { ContainerExplanation } from '../../../../src/host/registrator/index.ts';
import { lastExitOf, type RunHistory } from '../../../../src/ui/pages/host/last-exit.ts';

const container = (state: string, run?: object, more: object = {}) =>
  ({
    id: 'id',
    name: 'app',
    state,
    run: run && { createdMs: 5, restarts: 0, ...run },
    ...more,
  }) as ContainerExplanation;
const ended = (at: number) => ({ kind: 'ended', container: 'app', at, exitCode: 3, cause: 'crashed' }) as TimelineEvent;
const exit = { id: 'id', container: 'app', at: 9, exitCode: 3, cause: 'crashed' } as ContainerExit;

test.each<[string, ContainerExplanation | undefined, Partial<RunHistory>, object | undefined]>([
  ['in its first run', container('running', {}), { events: [ended(1)] }, undefined],
  ['that was never started', container('created', { exitCode: 0 }), {}, undefined],
  [
    'that runs again after a crash',
    container('running', { exitCode: 0, exitedMs: 8, restarts: 2 }),
    { events: [ended(9)] },
    { exitCode: 3, at: 8, cause: 'crashed', restarts: 2 },
  ],
  [
    'that ran out of memory before the agent started',
    container('exited', { exitCode: 137, exitedMs: 8, wasOutOfMemory: true }),
    {},
    { exitCode: 137, at: 8, wasOutOfMemory: true, restarts: 0 },
  ],
  [
    'whose predecessor has crashed',
    container('exited', { exitCode: 0, exitedMs: 8 }),
    { events: [ended(1)] },
    { exitCode: 0, at: 8, restarts: 0 },
  ],
  [
    'that could not be started',
    container('created', { exitCode: 127 }, { startError: 'no such file' }),
    {},
    { exitCode: 127, restarts: 0, startError: 'no such file' },
  ],
  ['that was removed', undefined, { events: [ended(9)] }, { exitCode: 3, at: 9, cause: 'crashed' }],
  ['on another host', container('exited'), { exits: [exit] }, { exitCode: 3, at: 9, cause: 'crashed' }],
  [
    'that was removed from another host after a crash',
    undefined,
    { exits: [{ ...exit, cause: 'stopped', causeBeforeRemoval: 'crashed' }] },
    { exitCode: 3, at: 9, cause: 'crashed' },
  ],
])('the last exit of a container %s', (_, subject, history, expected) => {
  expect(lastExitOf('app', subject, { exits: [], deployed: [], events: [], ...history })).toEqual(expected);
});
