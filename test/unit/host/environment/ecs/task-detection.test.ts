import { expect, test } from 'vitest';
import { ecsTaskSelection, waitForEcsTask } from '../../../../../src/host/environment/ecs/task-detection.ts';
import { VirtualClock } from '../../../../helpers/sim/virtual-clock.ts';

const variables = { ECS_CONTAINER_METADATA_URI_V4: 'http://metadata.test' };
const body = JSON.stringify({
  DockerId: 'a',
  TaskARN: 'arn:task/abc',
  Containers: [{ DockerId: 'a', Networks: [{ NetworkMode: 'bridge' }] }],
});
const respondingWith = (status: number) => ({
  clock: new VirtualClock(),
  variables,
  http: async () => ({ status, headers: {}, body }),
});

test.each([
  [{}, undefined, false, 'automatic'],
  [{}, undefined, true, undefined],
  [{ ECS_CONTAINER_METADATA_URI_V4: '' }, undefined, false, undefined],
  [{ DOCKER_CONTEXT: 'other' }, undefined, false, undefined],
  [{ DOCKER_HOST: 'ecs-task' }, '', true, 'explicit'],
  [{ DOCKER_HOST: 'ecs-task' }, 'tcp://engine.test', false, undefined],
])(
  'with the variables %j, the Docker host %j and a socket (%s), the selection is %s',
  async (more, host, hasSocket, expected) => {
    const deps = { ...respondingWith(200), variables: { ...variables, ...more }, fileExists: async () => hasSocket };
    expect(await ecsTaskSelection(deps, host)).toBe(expected);
  },
);

test('a task in bridge mode is an error only if the sidecar mode was requested', async () => {
  expect(await waitForEcsTask(respondingWith(200), 'automatic', () => undefined)).toBeUndefined();
  await expect(waitForEcsTask(respondingWith(200), 'explicit', () => undefined)).rejects.toThrow('requires "awsvpc"');
});

test('a failing endpoint is reported once, and retried for a minute', async () => {
  const deps = respondingWith(429);
  const reported: string[] = [];
  const failedAtMs = waitForEcsTask(deps, 'automatic', ({ message }) => reported.push(message)).catch(() =>
    deps.clock.monotonicMs(),
  );
  await deps.clock.advance(70_000);
  expect([await failedAtMs, reported]).toEqual([60_000, [expect.stringContaining('rate limit')]]);
});
