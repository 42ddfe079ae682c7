// Tests `portolan watch` and the `watches` of the configuration.
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { TestAgent } from '../../helpers/agents/test-agent.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { isRunning, portolan } from './command-process.ts';

let agent: TestAgent;

beforeAll(async () => void (agent = await TestAgent.start({ mode: 'dev' })));
afterAll(() => agent.close());

const path = (name: string): string => join(agent.directory, name);
const read = (name: string): string => (existsSync(path(name)) ? readFileSync(path(name), 'utf8') : '');

async function reloadWith(...watches: readonly object[]): Promise<void> {
  agent.configure({ watches });
  expect((await agent.put('/v1/agent/reload')).status).toBe(200);
}

/** Returns the payloads of the events of each handler run. */
function payloads(output: string): string[][] {
  const runs = output.split('\n').slice(0, -1);
  return runs.map((line) => (JSON.parse(line) as { Payload: string }[]).map(({ Payload }) => atob(Payload)));
}

async function fire(name: string, payload: string, output: () => string): Promise<void> {
  await agent.put(`/v1/event/fire/${name}`, payload);
  await waitUntil(`event ${payload}`, () => payloads(output()).flat().includes(payload));
}

test('the watch command delivers each event once', async () => {
  const watch = portolan(agent, 'watch', '-type=event', '-name=deploy', 'cat');
  onTestFinished(() => watch.signal('SIGKILL'));
  await watch.output(/\n/);
  for (const version of ['v1', 'v2', 'v3']) await fire('deploy', version, () => watch.stdout);
  expect(payloads(watch.stdout)).toEqual([[], ['v1'], ['v2'], ['v3']]);
});

test('a configured watch delivers each event once, also across reloads and edits', async () => {
  const watch = (comment: string): object => ({
    type: 'event',
    name: 'release',
    args: ['sh', '-c', `cat >>${path('events')} # ${comment}`],
  });
  const output = (): string => read('events');
  await reloadWith(watch('first'));
  await waitUntil('the first run', () => output() !== '');
  await fire('release', 'v1', output);
  await fire('release', 'v2', output);
  await reloadWith(watch('first'));
  await fire('release', 'v3', output);
  await reloadWith(watch('edited'));
  await fire('release', 'v4', output);
  expect(payloads(output())).toEqual([[], ['v1'], ['v2'], ['v3'], ['v4']]);
});

test('the handlers of the command and of the configuration can open /dev/stdin', async () => {
  const watch = portolan(agent, 'watch', '-type=services', 'cat /dev/stdin');
  onTestFinished(() => watch.signal('SIGKILL'));
  await watch.output(/"consul"/);
  await reloadWith({ type: 'services', handler: `echo start >/dev/stderr && cat /dev/stdin >>${path('services')}` });
  await expect.poll(() => read('services'), { timeout: 20_000 }).toContain('"consul"');
});

test('a reload lets a running handler finish', async () => {
  const script = `echo start >>${path('runs')}; until [ -e ${path('go')} ]; do sleep 0.1; done; echo end >>${path('runs')}`;
  const watch = { type: 'key', key: 'slow', args: ['sh', '-c', script] };
  await reloadWith(watch);
  await waitUntil('the first run', () => read('runs') === 'start\n');
  await reloadWith(watch);
  await waitUntil('the second run', () => read('runs') === 'start\nstart\n');
  writeFileSync(path('go'), '');
  await expect.poll(() => read('runs'), { timeout: 20_000 }).toBe('start\nstart\nend\nend\n');
});

test.each([
  ['-type=key', '-key=/app/x'],
  ['-type=key', '-key=app//x'],
  ['-type=keyprefix', '-prefix=/'],
  ['-type=keyprefix', '-prefix=./app/'],
])('watch %s %s finds the key', async (...args) => {
  await agent.put('/v1/kv/app/x', 'value');
  const { code, stdout } = await portolan(agent, 'watch', ...args).result();
  expect(stdout).toContain('"Key": "app/x"');
  expect(code).toBe(0);
});

test('an HTTP handler is called at exactly the configured URL', async () => {
  const received: string[] = [];
  const receiver = createServer((request, response) => {
    received.push(request.url!);
    response.end();
  });
  onTestFinished(() => void receiver.close());
  await new Promise<void>((resolve) => void receiver.listen(0, '127.0.0.1', resolve));
  const origin = `http://127.0.0.1:${(receiver.address() as AddressInfo).port}`;
  const exact = ['/projects/group%2Fapp/trigger?z=1&flag&a=b%20c', '/%FF', "/a/../b//c?q='x'&q=2"];
  await reloadWith(
    ...[...exact, '?only=query', '/é x#fragment'].map((target) => ({
      type: 'key',
      key: '/app/x',
      handler_type: 'http',
      http_handler_config: { path: origin + target },
    })),
  );
  await expect
    .poll(() => received.toSorted(), { timeout: 20_000 })
    .toEqual([...exact, '/?only=query', '/%C3%A9%20x'].toSorted());
});

test.each([
  ['SIGHUP', 'group'],
  ['SIGTERM', 'process'],
] as const)("sending %s to the watch command's %s terminates the running handler", async (signal, target) => {
  const watch = portolan(agent, 'watch', '-type=nodes', `sh -c 'echo $$; exec sleep 60'; echo done`);
  const pid = Number((await watch.output(/(\d+)\n/))[1]);
  watch.signal(signal, target);
  await expect.poll(() => isRunning(pid), { timeout: 20_000 }).toBe(false);
});
