// Tests `debug` against a fake agent.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { fakeAgent } from '../../helpers/components/cli.ts';

/**
 * The duration of the fake CPU profile, in ms. It is long enough that a trace request sent concurrently would arrive
 * before the profile ends.
 */
const profileMs = 100;

test('the trace is requested after the CPU profile has finished, because both use one profiler', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'portolan-debug-'));
  const events: string[] = [];
  let interrupt = (): void => undefined;
  const agent = await fakeAgent({
    'GET /v1/agent/self': { json: { Config: { Version: '1.8.7' }, DebugConfig: { EnableDebug: true } } },
    'GET /debug/pprof/heap': { json: {} },
    'GET /debug/pprof/goroutine': { json: {} },
    'GET /debug/pprof/profile': (_, response) =>
      void setTimeout(() => {
        events.push('profile finished');
        response.end('{}');
      }, profileMs),
    'GET /debug/pprof/trace': () => {
      events.push('trace requested');
      interrupt();
    },
  });
  onTestFinished(async () => {
    await agent.close();
    rmSync(dir, { recursive: true });
  });
  const argv = ['debug', '-duration=10s', '-interval=5s', '-capture=pprof', `-output=${join(dir, 'capture')}`];
  const { exit, stderr } = await agent.run(argv, { onReady: (send) => void (interrupt = send) });
  expect({ exit, stderr, events }).toEqual({ exit: 0, stderr: '', events: ['profile finished', 'trace requested'] });
});
