import { beforeEach, describe, expect, test } from 'vitest';
import type { EngineEvent } from '../../../src/base/interfaces/index.ts';
import { FakeEngine, replayBufferEvents } from '../../helpers/sim/fake-engine.ts';
import { VirtualClock } from '../../helpers/sim/virtual-clock.ts';

let clock: VirtualClock;
let engine: FakeEngine;

beforeEach(() => {
  clock = new VirtualClock();
  engine = new FakeEngine({ clock });
});

interface Subscription {
  readonly events: EngineEvent[];
  readonly actions: string[];
  readonly ended: { reason?: unknown; normally?: boolean };
  readonly abort: AbortController;
}

function subscribe(options: { since?: string; types?: string[]; events?: string[] } = {}): Subscription {
  const subscription: Subscription = { events: [], actions: [], ended: {}, abort: new AbortController() };
  const { types = [], events = [], ...rest } = options;
  engine
    .events(
      { types, events, ...rest },
      {
        onOpen: () => undefined,
        onEvent: (event) => {
          subscription.events.push(event);
          subscription.actions.push(event.Action);
        },
      },
      subscription.abort.signal,
    )
    .then(
      () => {
        subscription.ended.normally = true;
      },
      (error: unknown) => {
        subscription.ended.reason = error;
      },
    );
  return subscription;
}

const cursor = (timeNano: string): string => `${timeNano.slice(0, -9)}.${timeNano.slice(-9)}`;

describe('events', () => {
  test('events are emitted in the same order as by a real engine', async () => {
    const subscription = subscribe();
    await clock.advance(0);
    const id = engine.run({ name: 'web' });
    engine.stop(id);
    engine.remove(id);
    await clock.advance(0);
    expect(subscription.actions).toEqual([
      'create',
      'connect',
      'start',
      'kill',
      'die',
      'disconnect',
      'stop',
      'destroy',
    ]);
    expect(subscription.events.map(({ timeNano }) => timeNano)).toEqual(
      subscription.events.map(({ timeNano }) => timeNano).toSorted(),
    );
  });

  test('events are filtered by type and action, and the filter "health_status" matches "health_status: healthy"', async () => {
    const subscription = subscribe({ types: ['container'], events: ['start', 'health_status'] });
    await clock.advance(0);
    const id = engine.run({ name: 'web', healthcheck: { Test: ['CMD', 'true'] } });
    engine.setHealth(id, 'healthy');
    engine.setHealth(id, 'healthy');
    await clock.advance(0);
    expect(subscription.actions).toEqual(['start', 'health_status: healthy']);
  });

  test('the since option replays events from that exact time and then continues with live events', async () => {
    const first = subscribe();
    await clock.advance(0);
    const id = engine.run({ name: 'web' });
    await clock.advance(0);
    const last = first.events.at(-1)!;
    const from = subscribe({ since: cursor(last.timeNano) });
    const after = subscribe({ since: cursor(String(BigInt(last.timeNano) + 1n)) });
    await clock.advance(0);
    engine.pause(id);
    await clock.advance(0);
    expect(from.actions).toEqual(['start', 'pause']);
    expect(after.actions).toEqual(['pause']);
  });

  test('the container list shows that a container exited, even if its die event was evicted from the replay buffer', async () => {
    const noisy = engine.run({ name: 'noisy' });
    const gone = engine.run({ name: 'gone' });
    engine.die(gone);
    engine.execNoise(noisy, Math.ceil(replayBufferEvents / 3));
    const subscription = subscribe({ since: '0' });
    await clock.advance(0);
    expect(subscription.actions).not.toContain('die');
    expect((await engine.listContainers({ all: false })).map(({ Id }) => Id)).toEqual([noisy]);
  });

  test('an invalid since option fails with status 500, as on a real engine', async () => {
    const subscription = subscribe({ since: '10m' });
    await clock.advance(0);
    expect(subscription.ended.reason).toMatchObject({ statusCode: 500 });
  });
});

describe('failures', () => {
  test('a stopped daemon breaks streams and rejects requests, and a restarted one has no old events', async () => {
    const id = engine.run({ name: 'web' });
    const subscription = subscribe();
    await clock.advance(0);
    engine.down();
    engine.silently(() => engine.die(id));
    await clock.advance(0);
    expect(subscription.ended.reason).toMatchObject({ name: 'EngineError', statusCode: undefined });
    await expect(engine.listContainers({ all: true })).rejects.toMatchObject({ statusCode: undefined });
    engine.up();
    const again = subscribe({ since: '0' });
    await clock.advance(0);
    expect(again.actions).toEqual([]);
    expect(await engine.listContainers({ all: false })).toEqual([]);
  });

  test('a request takes its latency in virtual time and can be aborted', async () => {
    engine.latencyMs = 100;
    const at: number[] = [];
    void engine.info().then(() => at.push(clock.monotonicMs()));
    const abort = new AbortController();
    const aborted = engine.info(abort.signal).catch((error: unknown) => error);
    abort.abort(new Error('no longer wanted'));
    await clock.advance(200);
    expect(at).toEqual([100]);
    expect(await aborted).toMatchObject({ message: 'no longer wanted' });
  });

  test('a stream can be aborted or closed normally', async () => {
    const [broken, ended] = [subscribe(), subscribe()];
    await clock.advance(0);
    expect(engine.subscribers).toBe(2);
    broken.abort.abort(new Error('no longer wanted'));
    engine.endStreams();
    await clock.advance(0);
    expect(broken.ended.reason).toMatchObject({ message: 'no longer wanted' });
    expect(ended.ended.normally).toBe(true);
    expect(engine.subscribers).toBe(0);
  });

  test('failNext fails one request', async () => {
    engine.failNext('list');
    await expect(engine.listContainers({ all: true })).rejects.toMatchObject({ statusCode: 500 });
    expect(await engine.listContainers({ all: true })).toEqual([]);
    expect(engine.requestCount('list')).toBe(2);
  });
});

describe('inspect', () => {
  test('inspect reports published and unpublished ports as Docker does, and reports no ports after the container stops', () => {
    const id = engine.run({ name: 'web', exposed: ['443/tcp'], published: { '80/tcp': [{ HostPort: '8080' }] } });
    expect(engine.inspectNow(id).NetworkSettings?.Ports).toEqual({
      '443/tcp': null,
      '80/tcp': [
        { HostIp: '0.0.0.0', HostPort: '8080' },
        { HostIp: '::', HostPort: '8080' },
      ],
    });
    engine.stop(id);
    expect(engine.inspectNow(id).NetworkSettings?.Ports).toEqual({});
    expect(engine.inspectNow(id).State).toMatchObject({ Status: 'exited', Running: false, ExitCode: 143 });
  });

  test('inspect returns 404 for an unknown container and for a --rm container that has exited', async () => {
    const id = engine.run({ name: 'once', autoRemove: true });
    engine.die(id);
    await expect(engine.inspectContainer(id)).rejects.toMatchObject({ statusCode: 404 });
    await expect(engine.inspectContainer('unknown')).rejects.toMatchObject({ statusCode: 404 });
  });
});

describe('exec', () => {
  test('exec returns the handler’s result with the last bytes of its output', async () => {
    const id = engine.run({ name: 'web' });
    engine.onExec = () => ({ exitCode: 1, output: '0123456789' });
    const result = await engine.exec(id, { argv: ['x'], timeoutMs: 1000, outputBytesMax: 4 });
    expect(Buffer.from(result.output).toString()).toBe('6789');
    expect(result).toMatchObject({ exitCode: 1, outputBytesTotal: 10, timedOut: false });
  });

  test('exec times out in virtual time, and is rejected for a paused container', async () => {
    const id = engine.run({ name: 'web' });
    engine.onExec = () => ({ durationMs: 60_000 });
    const running = engine.exec(id, { argv: ['x'], timeoutMs: 1000, outputBytesMax: 4 });
    await clock.advance(1000);
    expect(await running).toMatchObject({ exitCode: null, timedOut: true, ended: { gone: true } });
    engine.pause(id);
    await expect(engine.exec(id, { argv: ['x'], timeoutMs: 1, outputBytesMax: 4 })).rejects.toMatchObject({
      statusCode: 409,
    });
  });
});

test('the engine inspects a network by name or ID, and gives 404 for an unknown one', async () => {
  engine.networks.set('backend', { Driver: 'bridge', Internal: true });
  engine.create({ name: 'db', networkMode: 'backend' });
  const { Id } = await engine.inspectNetwork('backend');
  expect(await engine.inspectNetwork(Id!)).toMatchObject({ Name: 'backend', Driver: 'bridge', Internal: true });
  await expect(engine.inspectNetwork('unknown')).rejects.toMatchObject({ statusCode: 404 });
});
