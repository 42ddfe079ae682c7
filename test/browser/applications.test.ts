// Tests the first page with deployed applications, from a mock engine through the built agent.
import type { Browser, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { ContainerHost } from '../helpers/agents/container-host.ts';
import { deployedLabels } from '../helpers/components/deployed-labels.ts';
import { browserSkipReason, openBrowser, openPage } from './support.ts';

describe.skipIf(browserSkipReason() !== undefined)('the first page with 50 applications', () => {
  let host: ContainerHost;
  let browser: Browser;
  let page: Page;
  let pageErrors: string[];

  const rowOf = (service: string) =>
    page.getByRole('row').filter({ has: page.getByRole('link', { name: service, exact: true }) });

  beforeAll(async () => {
    host = await ContainerHost.start({ config: { ui: true } });
    let port = 20_000;
    const run = (project: string, service: string, image: string, ports: number[], number = 1) =>
      host.engine.run({
        name: `${project}-${service}-${number}`,
        image,
        labels: { ...deployedLabels(project, service), SERVICE_NAME: `${project}-${service}` },
        ports: Object.fromEntries(ports.map((each) => [each, port++])),
      });
    for (const project of [...Array.from({ length: 49 }, (_, index) => `app${index}`), 'shop']) {
      run(project, 'web', 'web:1.4', [80]);
      run(project, 'db', 'mysql:8', [3306, 33_060]);
    }
    run('shop', 'web', 'web:1.5', [80], 2);
    run('shop', 'mailer', 'web:1.4', []);
    const labels = { SERVICE_NAME: 'cache', SERVICE_TAGS: 'primary' };
    host.engine.run({ name: 'cache', image: 'redis:7', labels, ports: { 6379: port++ } });
    await host.settle();
    host.engine.exit('shop-mailer-1', 3);
    browser = await openBrowser();
    ({ page, pageErrors } = await openPage(browser));
    await page.goto(`http://127.0.0.1:${host.agent.ports.http}/ui/`);
  });

  afterAll(async () => {
    await browser?.close();
    await host?.close();
  });

  afterEach(() => {
    expect(pageErrors.splice(0)).toEqual([]);
  });

  test('the application with a crashed worker comes first, and shows its mixed versions', async () => {
    await rowOf('mailer').getByText('shop-mailer-1 crashed').waitFor();
    expect(await page.getByRole('table').getByRole('heading').first().textContent()).toBe('shop');
    expect(await rowOf('web').first().textContent()).toContain('2 images: web:1.4, web:1.5');
  });

  test('a service that was not deployed keeps its host and image after a poll without changes', async () => {
    const response = await page.waitForResponse(
      async (each) => each.url().includes('/ui/hosts') && (await each.text()).includes('"unchanged"'),
      { timeout: 60_000 },
    );
    const { hosts, unchanged } = await response.json();
    expect(hosts).toEqual([]);
    await page.getByLabel('Filter services').fill('redis');
    await rowOf('cache').getByText('redis:7 · primary').waitFor();
    expect(await rowOf('cache').textContent()).toContain(unchanged[0].node);
  });

  test('a service with two ports is one row, which leads to both', async () => {
    await page.getByLabel('Filter services').fill('shop');
    await expect
      .poll(() => page.getByRole('table').getByRole('link').allTextContents())
      .toEqual(['mailer', 'db', 'web']);
    await rowOf('db').click();
    await page.getByRole('link', { name: 'shop-db-33060' }).waitFor();
    await page.getByRole('link', { name: 'shop-db-3306', exact: true }).waitFor();
  });
});
