// Tests the engine client against a real engine: list and inspect responses, events, event replay and a daemon crash.
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { EngineError, type EngineEvent } from '../../../src/base/interfaces/index.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { engineSkipReason, startEngine, type TestEngine } from '../../helpers/engine/dockerd.ts';
import { realEngine, type RealEngine } from '../support/real-engine.ts';

const skipped = engineSkipReason({ own: true });

interface Subscription {
  readonly events: EngineEvent[];
  readonly actions: () => string[];
  readonly open: Promise<void>;
  readonly ended: Promise<unknown>;
  readonly abort: AbortController;
}

function subscribe(
  { engine }: RealEngine,
  options: { since?: string; types?: string[]; events?: string[] } = {},
): Subscription {
  const abort = new AbortController();
  const events: EngineEvent[] = [];
  const { types = ['container'], events: wanted = [], ...rest } = options;
  let onOpen = (): void => undefined;
  const open = new Promise<void>((resolve) => {
    onOpen = resolve;
  });
  const handlers = { onOpen: () => onOpen(), onEvent: (event: EngineEvent) => void events.push(event) };
  const ended = engine.events({ types, events: wanted, ...rest }, handlers, abort.signal).then(
    () => undefined,
    (error: unknown) => error,
  );
  return { events, actions: () => events.map(({ Action }) => Action), open, ended, abort };
}

const cursor = (timeNano: string): string => `${timeNano.slice(0, -9)}.${timeNano.slice(-9)}`;

describe.skipIf(skipped !== undefined)('with a real engine', () => {
  let docker: TestEngine;
  let real: RealEngine;

  beforeAll(async () => {
    docker = await startEngine({ own: true, liveRestore: true });
    real = realEngine(docker.host);
  });

  afterAll(async () => {
    await docker?.close();
  });

  test('the client reads the version, the info, the container list and an inspect document', async () => {
    const id = await docker.run('--name', 'documents', '-p', '8080:80', '-l', 'a=b', 'acme/two');
    expect((await real.engine.version()).ApiVersion).toMatch(/^1\.\d+$/);
    expect((await real.engine.info()).ID).not.toBe('');
    const listed = (await real.engine.listContainers({ all: false })).find(({ Id }) => Id === id);
    expect(listed).toMatchObject({ Names: ['/documents'], State: 'running', Labels: { a: 'b' } });
    const inspected = await real.engine.inspectContainer('documents');
    expect(inspected).toMatchObject({ Id: id, State: { Running: true }, Config: { Labels: { a: 'b' } } });
    expect(inspected.NetworkSettings?.Ports).toEqual({
      '443/tcp': null,
      '80/tcp': expect.arrayContaining([{ HostIp: '0.0.0.0', HostPort: '8080' }]),
    });
    expect((await real.engine.inspectImage(inspected.Image!)).RepoTags).toEqual(['acme/two:latest']);
    const networkId = inspected.NetworkSettings!.Networks!['bridge']!.NetworkID!;
    expect(await real.engine.inspectNetwork(networkId)).toMatchObject({ Driver: 'bridge', Internal: false });
    await expect(real.engine.inspectContainer('missing')).rejects.toMatchObject({ statusCode: 404 });
  });

  test.each([
    ['without', [], 'stderr'],
    ['with', ['--tty'], 'stdout'],
  ])('the client reads the last log lines of a container %s a terminal', async (name, flags, errorStream) => {
    const script = String.raw`printf '\033[1mone\033[0m\n'; echo two >&2; sleep 1000`;
    await docker.run('--name', name, ...flags, 'acme/plain', 'sh', '-c', script);
    const read = async (lines: number): Promise<string[]> =>
      (await real.engine.logs(name, lines, new AbortController().signal)).lines.map(
        ({ stream, text }) => `${stream} ${text}`,
      );
    await waitUntil('two log lines', async () => (await read(10)).length === 2);
    expect(new Set(await read(10))).toEqual(new Set(['stdout one', `${errorStream} two`]));
    expect(await read(1)).toHaveLength(1);
  });

  test('the client reads the past events of one container in a period', { tags: 'release' }, async () => {
    const script = 'trap "exit 1" TERM; echo ready; sleep 1000 & wait';
    const id = await docker.run('acme/plain', 'sh', '-c', script);
    const { signal } = new AbortController();
    await waitUntil('the trap', async () => (await real.engine.logs(id, 1, signal)).lines.length === 1);
    const sinceMs = Date.now();
    await docker.run('acme/plain', 'true');
    await docker.docker('stop', id);
    await docker.docker('wait', id);
    await waitUntil('the events of the stop', async () => {
      const events = await real.engine.pastEvents(id.slice(0, 12), { sinceMs, untilMs: Date.now() }, signal);
      return (
        events
          .map(({ Action }) => Action)
          .sort()
          .join() === 'die,kill,stop'
      );
    });
  });

  test('the client delivers filtered events in order and replays them from an exact time', async () => {
    const subscription = subscribe(real, { events: ['start', 'kill', 'die', 'pause', 'health_status'] });
    await subscription.open;
    const id = await docker.run('--name', 'eventful', 'acme/health');
    await docker.docker('pause', id);
    await docker.docker('unpause', id);
    await waitUntil('the health event', () => subscription.actions().includes('health_status: healthy'));
    await docker.docker('kill', id);
    await waitUntil('the die event', () => subscription.actions().includes('die'));
    expect(subscription.actions().filter((action) => !action.startsWith('health'))).toEqual([
      'start',
      'pause',
      'kill',
      'die',
    ]);
    for (const event of subscription.events) expect(event.timeNano).toMatch(/^\d{19}$/);
    const die = subscription.events.at(-1)!;
    const from = subscribe(real, { since: cursor(die.timeNano), events: ['kill', 'die'] });
    const after = subscribe(real, { since: cursor(String(BigInt(die.timeNano) + 1n)), events: ['kill', 'die'] });
    await waitUntil('the replay', () => from.events.length > 0);
    await after.open;
    expect(from.events).toEqual([die]);
    expect(after.events).toEqual([]);
    for (const { abort } of [subscription, from, after]) abort.abort(new Error('done'));
    expect(await subscription.ended).toMatchObject({ message: 'done' });
  });

  test("the container list reveals an exit whose event was lost because the engine's event buffer overflowed", async () => {
    const noisy = await docker.run('--name', 'noisy', 'acme/plain');
    const gone = await docker.run('--name', 'gone', 'acme/plain');
    const subscription = subscribe(real);
    await subscription.open;
    const before = await real.engine.listContainers({ all: false });
    expect(before.map(({ Id }) => Id)).toContain(gone);
    await docker.docker('pause', noisy);
    const last = (await waitUntil('an event', () => subscription.events.at(-1))).timeNano;
    await docker.docker('unpause', noisy);
    // Disconnect, so that the following events are missed.
    subscription.abort.abort(new Error('break'));
    await docker.docker('kill', gone);
    // Create 400 execs to overflow the engine's event buffer. Each creation emits an event without starting a process.
    for (let done = 0; done < 400; done++) await docker.api.createExec(noisy, { Cmd: ['true'] });
    const again = subscribe(real, { since: cursor(last) });
    await again.open;
    const after = await real.engine.listContainers({ all: false });
    await waitUntil('the replay', () => again.events.length > 200);
    expect(again.actions()).not.toContain('die');
    expect(after.map(({ Id }) => Id)).not.toContain(gone);
    expect(after.map(({ Id }) => Id)).toContain(noisy);
    again.abort.abort(new Error('done'));
  });

  test('the client reports a killed daemon as a stream error with advice, and reconnects after its restart', async () => {
    const id = await docker.run('--name', 'survivor', 'acme/plain');
    const subscription = subscribe(real);
    await subscription.open;
    await docker.killDaemon();
    expect(await subscription.ended).toBeInstanceOf(EngineError);
    await expect(real.engine.info()).rejects.toMatchObject({
      statusCode: undefined,
      message: expect.stringMatching(/connection refused|socket does not exist/),
    });
    const refused = real.engine.exec(id, { argv: ['true'], timeoutMs: 1000, outputBytesMax: 10 });
    await expect(refused).rejects.toThrow(/^create exec failed for container [0-9a-f]{64}: /);
    await docker.startDaemon();
    expect((await real.engine.listContainers({ all: false })).map(({ Id }) => Id)).toContain(id);
    expect(await real.engine.exec(id, { argv: ['true'], timeoutMs: 20_000, outputBytesMax: 10 })).toMatchObject({
      exitCode: 0,
    });
  });
});
