// Opens every page of a host with one container of each kind, and requires the true number of failing ones on each.
import { dirname, join } from 'node:path';
import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { bundle } from '../helpers/agents/bundle.ts';
import { oneOfEachKind } from '../helpers/container-mix/generate.ts';
import { type MixedHost, nodeName, startMixedHost } from '../helpers/container-mix/mixed-host.ts';
import { browserSkipReason, openBrowser, openPage } from './support.ts';

const planned = oneOfEachKind();
const failed = planned.filter(({ truth }) => truth === 'failed');

describe.skipIf(browserSkipReason() !== undefined)('the pages of a host with failing containers', () => {
  let host: MixedHost;
  let browser: Browser;

  beforeAll(async () => {
    const builtInDir = join(dirname(bundle), 'ui');
    const ui = { contentPath: '/ui/', dir: '', builtInDir, dnsPort: 0, dnsHost: '', isInContainer: false, version: '' };
    host = await startMixedHost(planned, ui);
    browser = await openBrowser();
  });

  afterAll(async () => {
    await browser?.close();
    await host?.close();
  });

  async function open(path: string) {
    const { page, pageErrors } = await openPage(browser);
    onTestFinished(async () => {
      await page.close();
      expect(pageErrors).toEqual([]);
    });
    await page.goto(`http://${host.address}/ui/dc1/${path}`);
    return page;
  }

  test.each(['services', 'nodes', `nodes/${nodeName}`, `nodes/${nodeName}/timeline`])(
    'the page %s counts them',
    async (path) => {
      const summary = (await open(path)).locator('main .summary').first();
      await summary.getByText(`${failed.length} containers are failing`).waitFor();
      expect(await summary.textContent()).not.toMatch(/All \d|No instance failed/);
    },
  );

  const nameOf = (kind: string): string => planned.find((each) => each.kind === kind)!.spec.name;

  test.each([
    ['crash', /Exit code\s+1 \(crashed\)\s+Time\s.*ago\)\s+Restarts\s+0/],
    ['out-of-memory', /Exit code\s+137 \(killed for lack of memory\)/],
    ['restart-loop', /Exit code\s+1 \(crashed\)\s+Time\s.*ago\)\s+Restarts\s+[1-9]\d/],
    ['worker-restart-loop', /Exit code\s+1 \(crashed\)\s+Time\s.*ago\)\s+Restarts\s+[1-9]\d/],
    ['start-failed', /Error\s+Bind for .* already allocated/],
    ['stopped-by-user', /stopped on request/],
  ])('the details of the kind %s have its last exit', async (kind, expected) => {
    const page = await open(`nodes/${nodeName}/containers/${nameOf(kind)}`);
    await page.locator('.exit-facts').getByText('Restarts').waitFor();
    expect(await page.locator('.exit-facts').innerText()).toMatch(expected);
  });

  test('the timeline marks the crashes and restart loops, and nothing else', async () => {
    const page = await open(`nodes/${nodeName}/timeline`);
    const marked = async (mark: string): Promise<readonly string[]> => {
      const lanes = page.locator(`.lane:has(.track:not(.legend) > .seg.${mark})`);
      await lanes.first().waitFor();
      const words = (await lanes.allInnerTexts()).flatMap((text) => text.split(/\s+/));
      return planned.filter(({ spec }) => words.includes(spec.name)).map(({ kind }) => kind);
    };
    const loops = ['ended-restart-loop', 'restart-loop', 'worker-restart-loop'];
    expect(new Set(await marked('loop'))).toEqual(new Set(loops));
    expect(new Set(await marked('crash'))).toEqual(new Set([...loops, 'crash', 'out-of-memory']));
    expect(await marked('critical')).not.toContain('stopped-by-user');
  });

  test('the filter for problems has a row for each of them, with or without a service', async () => {
    const page = await open(`nodes/${nodeName}?state=problems`);
    await page.getByRole('link', { name: `problems ${failed.length}` }).waitFor();
    await page.getByRole('link', { name: /^unhealthy-worker/ }).click();
    await page.getByLabel('Details').getByText('The container fails its HEALTHCHECK.').waitFor();
    expect(await page.locator('.others').count()).toBe(0);
    await page.getByRole('link', { name: /^all \d/ }).click();
    expect(await page.getByRole('region', { name: 'Not registered' }).textContent()).not.toContain('unhealthy-worker');
  });
});
