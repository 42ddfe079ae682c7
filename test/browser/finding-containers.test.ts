// Looks for containers that have no service on real Docker, by their row, the filter and the search.
import { describe, expect, test } from 'vitest';
import { cannotRun, DockerHost } from './docker-host.ts';

describe.skipIf(cannotRun)('a container without a service', { timeout: 180_000 }, () => {
  const host = new DockerHost();

  async function search(text: string): Promise<void> {
    await host.open('operate');
    await host.page.getByRole('heading', { level: 1 }).waitFor();
    await host.page.keyboard.press('/');
    await host.page.keyboard.type(text);
    await host.page.keyboard.press('Enter');
  }

  test('a crashed worker is named and leads to its exit code, alone and beside a service', async () => {
    await host.open();
    await host.engine.run('--name=worker', 'acme/plain', 'sh', '-c', 'sleep 1; exit 7');
    const link = host.page.getByRole('region', { name: 'Not running' }).getByRole('link', { name: 'worker' });
    await link.waitFor();
    expect((await host.cli('ps')).stdout).toContain('Not running: worker (exit code 7).');

    await host.serve('shop');
    await host.page.getByLabel('Filter containers').fill('work');
    await host.row('shop-1').waitFor({ state: 'detached' });
    await link.click();
    await host.details.locator('.exit-facts').getByText(/^7\b/).waitFor();
    expect((await host.cli('ps')).stdout).toContain('not running: worker (exit code 7)');

    await search('worker');
    await host.details.locator('.exit-facts').getByText(/^7\b/).waitFor();
  });

  test('a container without a port leads to its remedy, and shows the warnings of its labels', async () => {
    await host.open();
    await host.engine.run('--name=plain', '-l', 'SERVICE_NAME=queue', 'acme/plain');
    await host.page.getByRole('region', { name: 'Not registered' }).getByRole('link', { name: 'plain' }).click();
    await host.details.getByRole('button', { name: 'SERVICE_REGISTER=true' }).waitFor();
    await host.open();
    await host.details.getByText('no exposed or published ports').waitFor();
    expect(await host.page.getByText('To register your first service').count()).toBe(0);

    await host.engine.run('--name=db', '-l', 'SERVICE_NAME=db', '-l', 'SERVICE_CHECK_TCP=true', 'acme/plain');
    await host.engine.run('--name=typo', '-l', 'SERVICE_NAEM=admin', 'acme/plain');
    await host.engine.run('--name=slip', '-l', 'SERVICE_CHECK_HTPP=/', 'acme/plain');
    await host.row('typo').getByText('did you mean SERVICE_NAME?').waitFor();
    await host.row('slip').getByText('did you mean SERVICE_CHECK_HTTP?').waitFor();
    await host.page.getByRole('main').getByText('3 containers are misconfigured').waitFor();
    await host.page.getByRole('link', { name: 'problems 3' }).waitFor();
    await host.row('SERVICE_CHECK_TCP has no effect').getByRole('link', { name: 'Not registered' }).click();
    await host.details.getByText('Publish a port with -p').waitFor();
    expect((await host.cli('ps')).stdout).toMatch(/^host: 3 misconfigured\nWarning for db: /);
  });

  test('a crashed container is found by the name of its service', async () => {
    await host.serve('other');
    await host.serve('billing');
    await host.engine.docker('rename', 'billing-1', 'app-1');
    await host.open();
    await host.row('app-1').waitFor();
    await host.crash('app');
    await host.page.getByLabel('Filter containers').fill('billing');
    await host.row('other-1').waitFor({ state: 'detached' });
    await host.row('Crashed').getByRole('link', { name: 'billing' }).click();
    await host.details.getByRole('heading', { name: 'app-1' }).waitFor();
    expect(await host.row('Crashed').innerText()).not.toContain('no service');

    await search('billing');
    await host.page.getByLabel('Causes').getByText('app-1').first().waitFor();
  });
});
