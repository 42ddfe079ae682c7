// Combines a drain with maintenance mode in the web UI, for a container with two services on a mock engine.
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { ContainerHost } from '../helpers/agents/container-host.ts';
import { browserSkipReason, openBrowser, openPage } from './support.ts';

describe.skipIf(browserSkipReason() !== undefined)('a drained container with two services', () => {
  let host: ContainerHost;
  let browser: Browser;
  let page: Page;

  beforeAll(async () => {
    host = await ContainerHost.start({ config: { node_name: 'host', ui: true } });
    const labels = { SERVICE_80_NAME: 'shop', SERVICE_81_NAME: 'admin' };
    await host.register('host:app:81', { name: 'app', ports: { 80: 7001, 81: 7002 }, labels });
    browser = await openBrowser();
    ({ page } = await openPage(browser));
  });

  afterAll(async () => {
    await browser?.close();
    await host?.close();
  });

  const ids = { shop: 'host:app:80', admin: 'host:app:81' };
  const open = (name: keyof typeof ids) =>
    page.goto(`http://127.0.0.1:${host.agent.ports.http}/ui/dc1/services/${name}/instances/host/${ids[name]}`);
  const says = (text: string) => page.getByLabel('Actions').getByText(text).waitFor();
  async function press(name: string): Promise<void> {
    await page.getByRole('button', { name }).click();
    await page.getByRole('button', { name }).waitFor({ state: 'detached' });
  }
  async function inDns(): Promise<readonly string[]> {
    const names = Object.keys(ids);
    const responses = await Promise.all(names.map((name) => host.agent.dns(`${name}.service.consul`, 'SRV')));
    return names.filter((_, index) => responses[index]!.answers?.length);
  }

  test('stays out of DNS when the maintenance mode of one service ends', async () => {
    await open('admin');
    await press('Start maintenance');
    await open('shop');
    await press('Drain container');
    await open('admin');
    await says('This instance is in maintenance mode.');
    await press('End maintenance');
    await page.locator('.summary').getByText('drained').waitFor();
    await says('The container is drained.');
    expect(await inDns()).toEqual([]);
    await press('End drain');
    await expect.poll(inDns).toEqual(['shop', 'admin']);
  });

  test('keeps the maintenance mode of one service when the drain ends', async () => {
    await open('admin');
    await press('Start maintenance');
    await press('Drain container');
    await press('End drain');
    await expect.poll(inDns).toEqual(['shop']);
    await press('End maintenance');
    await expect.poll(inDns).toEqual(['shop', 'admin']);
  });

  test('names the service whose drain an API client has ended', async () => {
    await open('shop');
    await press('Drain container');
    await host.agent.put(`/v1/agent/service/maintenance/${ids.admin}?enable=false`);
    await open('shop');
    await says('The container is only partly drained. The drain does not cover admin.');
    await press('Drain container');
    await expect.poll(inDns).toEqual([]);
  });
});
