// Opens the pages that `npm start` shows on a machine without Docker.
import { fileURLToPath } from 'node:url';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { TestAgent } from '../helpers/agents/test-agent.ts';
import { browserSkipReason, openBrowser, openPage } from './support.ts';

describe.skipIf(browserSkipReason() !== undefined)('the web UI without Docker', () => {
  let agent: TestAgent;
  let browser: Browser;
  let page: Page;
  const open = (path: string) => page.goto(`http://127.0.0.1:${agent.ports.http}/ui/${path}`);

  beforeAll(async () => {
    const args = [`-example-service=${fileURLToPath(new URL('../../deploy/example-web.hcl', import.meta.url))}`];
    agent = await TestAgent.start({ mode: 'dev', args, env: { DOCKER_HOST: 'unix:///nonexistent/docker.sock' } });
    browser = await openBrowser();
    ({ page } = await openPage(browser));
  });

  afterAll(async () => {
    await browser?.close();
    await agent?.close();
  });

  test("the first page links to the page that makes the example's check fail", async () => {
    await open('');
    const [example] = await Promise.all([
      page.waitForEvent('popup'),
      page.getByRole('link', { name: 'Open its page' }).click(),
    ]);
    await example.getByRole('button', { name: 'Make the check fail' }).click();
    await page.getByRole('row').filter({ hasText: 'example-web' }).getByText('critical').first().waitFor();
  });

  test.each([
    ['dc1/services', 'example-web', ['next / previous row', 'keyboard shortcuts']],
    [
      'dc1/services/example-web',
      'Query this service',
      ['next / previous row', 'copy dig command', 'keyboard shortcuts'],
    ],
    ['setting', 'Settings', ['keyboard shortcuts']],
  ])('the footer of %s offers only the keys that work there', async (path, content, offered) => {
    await open(path);
    await page.getByRole('main').getByText(content).first().waitFor();
    expect(await page.locator('footer .touch:visible').allTextContents()).toEqual(
      offered.map((text) => expect.stringContaining(text)),
    );
  });
});
