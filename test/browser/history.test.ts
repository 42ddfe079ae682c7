// Requires that the timeline and the times of changes show what has happened on real Docker.
import type { Locator } from 'playwright-core';
import { describe, expect, test } from 'vitest';
import type { TimelineEvent } from '../../src/base/model/index.ts';
import { cannotRun, DockerHost } from './docker-host.ts';

describe.skipIf(cannotRun)('the history of a host', { timeout: 240_000 }, () => {
  const host = new DockerHost();
  const lane = (name: string): Locator => host.page.locator('.lane').filter({ hasText: name });
  const summary = (): Locator => host.page.locator('main .summary').first();

  test('a check that has never passed stays a failure after its container is stopped or removed', async () => {
    const everySecond = ['-l', 'SERVICE_CHECK_INTERVAL=1s'];
    await host.serve('page', '-l', 'SERVICE_CHECK_HTTP=/missing', ...everySecond);
    await host.serve('probe', '--health-cmd=false', '--health-interval=1s', '--health-retries=1');
    await host.serve('command', '-l', 'SERVICE_CHECK_DOCKER=exit 2', ...everySecond);
    const names = ['page-1', 'probe-1', 'command-1'];
    await host.open('nodes/host/timeline');
    for (const name of names) {
      await lane(name).locator('.seg.critical').first().waitFor();
      await host.row(name).locator('.crit').first().waitFor();
    }
    await host.engine.docker('stop', 'page-1');
    await host.engine.docker('rm', '-f', 'probe-1', 'command-1');
    for (const name of names) await host.row(name).getByText('was deregistered').waitFor();
    await host.page.reload();
    await summary().getByText('3 instances were critical').waitFor();
    for (const name of names) {
      expect(await lane(name).locator('.seg.critical').count()).toBeGreaterThan(0);
      expect(await lane(name).locator('.seg.passing').count()).toBe(0);
    }
  });

  test('a crash is listed after the agent has missed it, and after a restart of the agent', async () => {
    async function expectCrashes(...names: string[]): Promise<void> {
      await host.open();
      await host.page.getByRole('link', { name: `problems ${names.length}` }).waitFor();
      for (const name of names) await host.row(`${name}-1`).getByText('Crashed').waitFor();
      await host.open('nodes/host/timeline');
      for (const name of names) {
        await lane(`${name}-1`).locator('.seg.crash').waitFor();
        await lane(`${name}-1`).getByText(name, { exact: true }).waitFor();
        await host.row(`${name}-1`).getByText('crashed, with exit code 3').waitFor();
      }
    }
    for (const name of ['seen', 'disconnected', 'down']) await host.serve(name);
    await host.crash('seen');
    await expectCrashes('seen');

    await host.disconnect();
    await host.crash('disconnected');
    await host.connect();
    await expectCrashes('seen', 'disconnected');

    await host.agent.stop('SIGTERM');
    await host.crash('down');
    await host.agent.start();
    await expectCrashes('seen', 'disconnected', 'down');
  });

  test('a pause and its end have rows, and are no failure', async () => {
    await host.serve('web');
    await host.open('nodes/host/timeline');
    await host.engine.docker('pause', 'web-1');
    await host.row('web-1').getByText('was paused').waitFor();
    await expect.poll(() => host.isInDns('web')).toBe(false);
    await host.engine.docker('unpause', 'web-1');
    await host.row('web-1').getByText('was resumed').waitFor();
    await expect.poll(() => host.isInDns('web')).toBe(true);
    await host.page.reload();
    await lane('web-1').locator('.seg.paused').first().waitFor();
    expect(await host.row('Container state').count()).toBe(0);
    expect(await summary().textContent()).toContain('No instance failed.');
  });

  test("a service's page has the time of the latest failure, also after another page was open", async () => {
    await host.serve('web', '-l', 'SERVICE_CHECK_TTL=1h');
    const report = (result: 'pass' | 'fail') => host.agent.put(`/v1/agent/check/${result}/service:web?note=${result}`);
    async function lastChange(): Promise<string> {
      const { events } = (await host.agent.get('/v1/agent/timeline')).json as { events: readonly TimelineEvent[] };
      return new Date(events.findLast(({ kind }) => kind === 'turned')!.at).toLocaleTimeString('en-GB');
    }
    await report('pass');
    await host.open('services/web');
    await host.row('on host').getByText('passing').first().waitFor();
    await report('fail');
    await host.row('on host').getByText('(since ').waitFor();
    const first = await lastChange();

    await host.page.getByRole('link', { name: 'Timeline', exact: true }).first().click();
    await host.page.getByRole('heading', { name: 'Timeline of host' }).waitFor();
    // The page shows whole seconds, so the two failures must be further apart.
    await host.page.waitForTimeout(3_000);
    await report('pass');
    await report('fail');
    const second = await lastChange();
    expect(second).not.toBe(first);
    await host.page.goBack();
    await host.row('on host').getByText(`(since ${second})`).waitFor();
  });
});
