// Tests why the ledger says that a container has exited, and which exits it lists.
import { expect, test } from 'vitest';
import type { Inspection } from '../../../../src/host/containers/index.ts';
import { createRecorder } from '../../../helpers/components/container-recorder.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';
import { PlayedHost, type Setup } from './played-host.ts';

const play = async (history: string, setup?: Setup) => (await PlayedHost.play(history, setup)).exits;

test.each([
  ['a crash', 'die 1', 'crashed'],
  ['a crash after a reload signal', 'kill 1, die 1', 'crashed'],
  ['a crash after the terminal was resized', 'kill 28, die 1', 'crashed'],
  ['a crash long after an ignored stop signal', 'kill 15, wait 600, die 1', 'crashed'],
  ['a crash long after a child process ran out of memory', 'oom, wait 60, die 1', 'crashed'],
  ['a crash with --rm', 'die 1, destroy', 'crashed'],
  ['an out-of-memory kill', 'oom, die 137', 'out-of-memory'],
  ['an out-of-memory kill that is reported late', 'die 137, oom', 'out-of-memory'],
  ['docker kill', 'kill 9, die 137, wait 3', 'killed'],
  ['a program that ends', 'die 0', 'finished'],
  ['Ctrl-C in a terminal', 'die 130, destroy', 'stopped'],
  ['kill on the host', 'die 143', 'stopped'],
  ['a segmentation fault', 'die 139', 'crashed'],
  ['docker stop', 'kill 15, die 143', 'stopped'],
  ['docker stop after its timeout', 'kill 3, wait 10, kill 9, die 137', 'stopped'],
  ['docker rm -f', 'kill 9, die 137, destroy', 'stopped'],
  ['the removal of a crashed container', 'die 1, wait 5, destroy', 'stopped'],
  ['the removal of a container in a restart loop', 'die 1, start, die 1, destroy', 'stopped'],
  ['docker stop in a restart loop', 'die 1, stop', 'stopped'],
  ['docker stop just as the program crashes', 'die 3, start, kill 9, stop, die 3, wait 3', 'stopped'],
  ['docker stop that sends no signal', 'start, stop, die 3', 'stopped'],
  ['a crash after docker restart', 'start, kill 15, stop, die 143, start, die 1', 'crashed'],
])('%s (%s) has the cause %s', async (_, script, cause) => {
  expect(await play(script)).toMatchObject([{ container: 'a', services: ['orders'], cause }]);
});

test.each([
  ['die 1, wait 5, destroy', 'crashed'],
  ['oom, die 137, wait 5, destroy', 'out-of-memory'],
  ['kill 9, die 137, wait 5, destroy', 'killed'],
  ['die 0, wait 5, destroy', 'finished'],
  ['kill 9, die 137, destroy', undefined],
  ['kill 15, die 143, stop, wait 5, destroy', undefined],
])('after "%s", the cause before the removal is %s', async (script, causeBeforeRemoval) => {
  const [exit] = await play(script);
  expect([exit!.cause, exit!.causeBeforeRemoval]).toEqual(['stopped', causeBeforeRemoval]);
});

test('a killed container is not listed while it may be part of docker rm -f', async () => {
  const host = await PlayedHost.play('kill 9, die 137, wait 1');
  expect([host.exits, host.verdict.fault]).toEqual([[], undefined]);
  expect((await host.play('wait 2')).verdict.fault).toBe('killed');
});

test.each(['start', "as a', start"])('"%s" ends the failure, and the exit expires an hour later', async (step) => {
  expect(await play(`die 1, ${step}`)).toMatchObject([{ exitCode: 1, hasRestarted: true }]);
  expect(await play(`die 1, ${step}, wait 3601`)).toEqual([]);
});

test.each([
  ['die 1', undefined],
  ['die 1, start, oom, die 137, start, die 143, start', 3],
  ['die 1, start, wait 1900, die 1, start, wait 1900, die 1, start', 2],
  ['die 1, start, die 1, start, kill 15, die 143, start', undefined],
  ['die 1, start, die 1, stop', undefined],
  ["die 1, start, die 1, as a', start", undefined],
  ['die 0, start, die 0, start', undefined],
])('after "%s", the number of repeated crashes is %s', async (script, crashes) => {
  expect((await play(script)).map((exit) => exit.crashes)).toEqual([crashes]);
});

test.each([
  ['tasks that replace each other', 'start, die 1, as b, start, die 1, as c, start, die 1', [undefined, undefined, 3]],
  [
    'replicas that each restart',
    'as b, start, die 1, start, as a, start, die 1, start, die 1, as b, die 1, start, die 1',
    [2, 3],
  ],
  [
    'replicas that crash together',
    'start, as b, start, as c, start, die 1, as b, die 1, as a, die 1',
    [undefined, undefined, undefined],
  ],
])('the crashes of %s (%s) are counted as %j', async (_, script, counts) => {
  expect((await play(script)).map(({ crashes }) => crashes)).toEqual(counts);
});

const compose = (project: string, service: string) => ({
  'com.docker.compose.project': project,
  'com.docker.compose.service': service,
});
const ecs = (family: string, container: string, revision = '1') => ({
  'com.amazonaws.ecs.task-definition-family': family,
  'com.amazonaws.ecs.task-definition-version': revision,
  'com.amazonaws.ecs.container-name': container,
});
const swarm = (service: string) => ({ 'com.docker.swarm.service.name': service });

test.each([
  ['another Compose service', 2, compose('n', 'api'), compose('n', 'web')],
  ['another Compose project', 2, compose('m', 'web'), compose('n', 'web')],
  ['another container of a task definition', 2, ecs('shop', 'api'), ecs('shop', 'web')],
  ['another task definition family', 2, ecs('blog', 'web'), ecs('shop', 'web')],
  ['another Swarm service', 2, swarm('api'), swarm('web')],
  [
    'another Swarm service whose image Compose has built',
    2,
    { ...compose('n', 'web'), ...swarm('api') },
    { ...compose('n', 'web'), ...swarm('web') },
  ],
  ['the same Compose service', 3, compose('n', 'web'), compose('n', 'web')],
  ['an earlier revision of the task definition', 3, ecs('shop', 'web'), ecs('shop', 'web', '2')],
  ['the same Swarm service', 3, swarm('web'), swarm('web')],
  ['a container without labels', 3, {}, compose('n', 'web')],
])('after a crash of %s, two crashes are reported as %i, with the same verdict', async (_, count, first, second) => {
  const host = await PlayedHost.play('start, die 1, as b, start, die 1, start, die 1', {
    labelsOf: { a: first, b: second },
  });
  expect([host.exits.at(-1)!.crashes, host.lastExit!.restartLoop?.exits]).toEqual([count, 3]);
  expect((await host.play('start')).verdict.fault).toBe('restart-loop');
});

test('a crashed container stays listed while it exists', async () => {
  expect(await play('die 1, wait 86400')).toMatchObject([{ hasRestarted: false, isRemoved: false }]);
});

test('a container that exits before it is registered is listed only if a label names its service', async () => {
  const labels = { SERVICE_80_NAME: 'orders' };
  expect(await play('die 1', { services: [], labels })).toMatchObject([{ services: ['orders'] }]);
  expect(await play('die 1', { services: [], labels: { ...labels, 'portolan.ignore': 'true' } })).toEqual([]);
  expect(await play('start, list, die 1', { services: [] })).toEqual([]);
  expect(await play('die 1', { services: [] })).toEqual([]);
  expect(await play('die 1', { services: [], labels: { ...labels, 'com.docker.compose.oneoff': 'True' } })).toEqual([]);
});

test('a crash is listed even if the services were deregistered after the container had left its network', () => {
  const [container, times] = ['a'.repeat(64), { time: 0, timeNano: '0' }];
  const Meta = { 'portolan-engine': 'E', 'portolan-container': container, 'portolan-port': '80/tcp' };
  const services = [{ Service: 'orders', Meta }];
  const exits = createRecorder(new VirtualClock(), { services: () => services });
  for (const ID of ['front', 'back']) {
    exits.record({ Type: 'network', Action: 'disconnect', Actor: { ID, Attributes: { container } }, ...times });
    services.length = 0;
  }
  exits.record({ Type: 'container', Action: 'die', Actor: { ID: container, Attributes: { exitCode: '1' } }, ...times });
  expect(exits.current).toMatchObject([{ services: ['orders'], cause: 'crashed' }]);
});

test('kills for lack of memory are counted for an hour, and until the container exits', async () => {
  const clock = new VirtualClock();
  const exits = createRecorder(clock);
  const record = (Action: string): void =>
    exits.record({ Type: 'container', Action, Actor: { ID: 'a'.repeat(64), Attributes: {} }, time: 0, timeNano: '0' });
  const kills = () => exits.historyOf({ id: 'a'.repeat(12), state: 'running' } as Inspection).memoryKills;
  record('oom');
  await clock.advance(3_000_000);
  const { index } = exits;
  record('oom');
  expect([kills(), exits.index > index]).toEqual([{ count: 2, at: clock.wallMs() }, true]);
  await clock.advance(1_000_000);
  expect(kills()?.count).toBe(1);
  record('die');
  expect(kills()).toBeUndefined();
});

test('orderly exits do not displace a crash from the list', async () => {
  const jobs = Array.from({ length: 120 }, (_, number) => `as job${number}x, start, die 0`);
  const exits = await play(['start, die 1', ...jobs].join(', '));
  expect([exits.length, exits[0]!.container, exits.at(-1)!.container]).toEqual([100, 'a', 'job119x']);
});
