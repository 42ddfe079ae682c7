// Tests the causes of failures for which the engine sends no event.
import { expect, test, vi } from 'vitest';
import { startErrorOf } from '../../../../../src/host/registrator/engine/start-error.ts';
import type { FakeContainerSpec } from '../../../../helpers/sim/fake-engine.ts';
import { host } from './simulated-host.ts';

const healthStartingNote = 'the container is starting, and its HEALTHCHECK has not passed yet';

test('the new output of a failing HEALTHCHECK is registered after its probe, and a healthy container is not polled', async () => {
  const h = await host({ resyncMs: 3_600_000 });
  const id = h.run('api', { healthcheck: { Test: ['CMD', 'true'] } });
  await h.settle();
  for (const [status, output] of [
    ['starting', 'still loading'],
    ['unhealthy', 'cannot reach the database'],
    ['unhealthy', 'wrong password'],
  ] as const) {
    h.engine.setHealth(id, status, output);
    await h.settle(30_100);
    const mirrored = status === 'starting' ? healthStartingNote : 'unhealthy: exit status 1';
    expect(h.check(h.ids[0]!, 'health')).toMatchObject({ status: 'critical', output: mirrored });
    expect(h.backend.details.get(`service:${h.ids[0]!}:health`)?.privateOutput).toBe(output);
  }
  h.engine.setHealth(id, 'healthy');
  await h.settle();
  const inspects = h.engine.requestCount('inspect');
  await h.settle(600_000);
  expect(h.engine.requestCount('inspect')).toBe(inspects);
});

const runtime =
  'failed to create task for container: failed to create shim task: OCI runtime create failed: runc create failed: unable to start container process: error during container init: ';
const portTaken =
  'driver failed programming external connectivity: Bind for 0.0.0.0:80 failed: port is already allocated';

test.each([
  [
    `${runtime}exec: "/app": stat /app: no such file or directory: unknown`,
    'exec: "/app": stat /app: no such file or directory',
  ],
  [
    `${runtime}exec: "/app -p s3cret": stat /app -p s3cret: no such file or directory`,
    'exec: "/app …": no such file or directory',
  ],
  [
    `${runtime}exec: "PASSWORD=s3cret": executable file not found in $PATH`,
    'exec: "PASSWORD=…": executable file not found in $PATH',
  ],
  [
    'failed to initialize logging driver: https://ci:s3cret@logs.example',
    'failed to initialize logging driver: https://ci:<hidden>@logs.example',
  ],
  [portTaken, portTaken],
  ['', undefined],
])('the start error %j is shown as %j', (Error, shown) => {
  expect(startErrorOf({ Id: 'a', State: { Status: 'created', Error } })).toBe(shown);
});

const compose = { 'com.docker.compose.project': 'shop', 'com.docker.compose.service': 'web' };
const on = (HostIp: string) => ({ '80/tcp': [{ HostIp, HostPort: '80' }] });

test.each<[string, Partial<FakeContainerSpec>, boolean]>([
  ['a container with a service name', { labels: { SERVICE_NAME: 'web' } }, false],
  ['a Compose service with a published port', { labels: compose, published: on('') }, false],
  ['a Compose service with a port on loopback', { labels: compose, published: on('127.0.0.1') }, true],
  ['a one-off container', { labels: { SERVICE_NAME: 'web', 'com.docker.compose.oneoff': 'True' } }, true],
  ['a container without labels', { published: on('') }, true],
])('the failed start of %s is explained', async (_, spec, meant) => {
  const h = await host();
  const inspect = h.engine.inspectNow(h.engine.create({ name: 'web', ...spec }));
  vi.spyOn(h.engine, 'inspectContainer').mockResolvedValue({
    ...inspect,
    State: { ...inspect.State, Error: portTaken },
  });
  const explaining = h.registrator.explain();
  await h.settle();
  expect((await explaining).containers).toMatchObject([
    { startError: portTaken, skipped: [{ reason: `the container could not be started: ${portTaken}`, meant }] },
  ]);
});
