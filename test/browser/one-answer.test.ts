// Requires that the web UI and `portolan ps` say the same of containers whose state is easy to misread.
import { dirname, join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import type { HealthCheck } from '../../src/base/model/index.ts';
import { bundle } from '../helpers/agents/bundle.ts';
import { nodeName, startMixedHost } from '../helpers/container-mix/mixed-host.ts';
import { cannotRun, DockerHost } from './docker-host.ts';
import { browserSkipReason, openBrowser, openPage } from './support.ts';

/** What a view says of a check that has no result, which is false of these. */
const withoutResult = /starting|no output yet|has not been reported/i;

describe.skipIf(cannotRun)('the web UI and ps, with a failed check that has no output', { timeout: 180_000 }, () => {
  const host = new DockerHost();

  async function untilStatus(status: string): Promise<void> {
    const read = async () => (await host.agent.get('/v1/agent/checks')).json as Record<string, HealthCheck>;
    await expect.poll(async () => (await read())['service:web']?.Status).toBe(status);
  }

  async function expectFailing(): Promise<void> {
    const ps = async (): Promise<string> => (await host.cli('ps')).stdout;
    await expect.poll(ps).toContain('1 container failing');
    expect(await ps()).not.toMatch(withoutResult);
    for (const path of ['nodes/host', 'nodes', 'services', 'services/web', 'nodes/host/timeline']) {
      await host.open(path);
      await host.page.locator('main .summary').getByText('1 container is failing').waitFor();
      expect(await host.page.getByRole('main').innerText(), path).not.toMatch(withoutResult);
    }
    await host.page.locator('.lane').filter({ hasText: 'web-1' }).locator('.seg.critical').waitFor();
  }

  test.each([false, true])('count a TTL check that fails without a note (output discarded: %s)', async (discards) => {
    if (discards) await host.restartWith({ discard_check_output: true });
    await host.serve('web', '-l', 'SERVICE_CHECK_TTL=1h');
    await host.agent.put('/v1/agent/check/pass/service:web');
    await untilStatus('passing');
    await host.agent.put('/v1/agent/check/fail/service:web');
    await expectFailing();
  });

  test('count a TCP check whose server has died, although its output is discarded', async () => {
    await host.restartWith({ discard_check_output: true });
    await host.serve('web', '-l', 'SERVICE_CHECK_TCP=true', '-l', 'SERVICE_CHECK_INTERVAL=1s');
    await untilStatus('passing');
    await host.killServer('web');
    await untilStatus('critical');
    await expectFailing();
  });
});

describe.skipIf(browserSkipReason() !== undefined)('the web UI and ps, on a virtual clock', () => {
  test('call a crash every 62 seconds a restart loop, also in the timeline', async () => {
    const browser = await openBrowser();
    onTestFinished(() => browser.close());
    const { page } = await openPage(browser);
    const builtInDir = join(dirname(bundle), 'ui');
    const ui = { contentPath: '/ui/', dir: '', builtInDir, dnsPort: 0, dnsHost: '', isInContainer: false, version: '' };
    const host = await startMixedHost([], ui);
    onTestFinished(() => host.close());
    const { clock, engine } = host.agent;
    const [runMs, crashes] = [62_000, 3];
    // The virtual clock must end at the time of the browser.
    clock.jumpWall(-crashes * (runMs + 1_000));
    const id = host.agent.run(8080, { restartPolicy: { Name: 'always' } });
    for (let crash = 0; crash < crashes; crash++) {
      await clock.advance(runMs);
      engine.dieRestarting(id, 1);
      await clock.advance(100);
      engine.startAgain(id);
    }
    await host.settle();

    const cause = 'has crashed 3 times within an hour';
    expect((await host.run(['ps'])).stdout).toMatch(new RegExp(`${cause}[^]*1 container failing`));
    expect((await host.run(['ps', '-format=json'])).stdout).toContain('"restart-loop"');
    await page.goto(`http://${host.address}/ui/dc1/nodes/${nodeName}`);
    await page.locator('main .summary').getByText('1 container is failing').waitFor();
    await page.getByLabel('Causes').getByText(cause).waitFor();
    await page.getByRole('link', { name: 'Timeline', exact: true }).first().click();
    await page.locator('main .summary').getByText('1 container was in a restart loop').waitFor();
    await page.locator('.lane').filter({ hasText: 'web-8080' }).locator('.seg.loop').waitFor();
  });
});
