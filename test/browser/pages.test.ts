// Tests the pages without a Docker engine: concurrent KV edits, a read-only token, thousands of services, keyboard
// navigation, and axe accessibility checks in light and dark mode.
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import type { Browser, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { AgentProcess } from '../helpers/agents/agent-process.ts';
import { freePort } from '../helpers/free-ports.mjs';
import { sizeOf } from '../helpers/settings.ts';
import { browserSkipReason, openBrowser, openPage } from './support.ts';

const master = '6f0c1c1e-3ba0-4a1c-9d5b-8d2a7c1a9b11';
const acl = `acl { enabled = true default_policy = "deny" tokens { master = "${master}" } }`;
const axe = readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8');
const manyServices = sizeOf({ quick: 3_000, soak: 10_000 });
/** The number of services that fit into one transaction together with their node. */
const servicesPerNode = 60;

describe.skipIf(browserSkipReason() !== undefined)('pages', () => {
  let agent: AgentProcess;
  let browser: Browser;
  let page: Page;
  let pageErrors: string[];
  let base: string;
  const api = async (method: string, path: string, body?: unknown): Promise<unknown> => {
    const response = await fetch(`${base}${path}`, {
      method,
      headers: { 'X-Consul-Token': master },
      ...(body === undefined ? {} : { body: typeof body === 'string' ? body : JSON.stringify(body) }),
    });
    const text = await response.text();
    if (!response.ok) throw new Error(`${path}: ${response.status} ${text}`);
    return text.startsWith('{') || text.startsWith('[') ? JSON.parse(text) : text;
  };
  let currentSecret = '';
  const logIn = async (secret: string): Promise<void> => {
    if (secret === currentSecret) return;
    await page.goto(`${base}/ui/setting`);
    await page.getByLabel('ACL token').fill(secret);
    await page.getByRole('button', { name: 'Log in' }).click();
    await page.getByRole('status').getByText('Logged in').waitFor({ state: 'attached' });
    currentSecret = secret;
  };

  beforeAll(async () => {
    const ports = { http: await freePort(), dns: await freePort() };
    base = `http://127.0.0.1:${ports.http}`;
    agent = new AgentProcess({
      ports,
      args: ['-registrator=false', '-hcl', 'primary_datacenter = "dc1"', '-hcl', acl],
    });
    await agent.start();
    browser = await openBrowser();
    ({ page, pageErrors } = await openPage(browser));
    await api('PUT', '/v1/kv/config/web/flags.json?flags=18446744073709551615', '{"banner": true}');
  });

  afterAll(async () => {
    await browser?.close();
    await agent?.close();
  });

  afterEach(() => {
    expect(pageErrors.splice(0)).toEqual([]);
  });

  test('a visitor without a token is told which ACL rule the page requires', async () => {
    await page.goto(`${base}/ui/dc1/nodes/this-host`);
    await page.getByText('Log in to view').waitFor();
    await page.getByText('viewer.token').waitFor();
    await page.getByText('agent_prefix "" { policy = "read" }').waitFor();
  });

  test('with a read-only token, the key editor shows the value and names the ACL rule that a change requires', async () => {
    const rules = 'key_prefix "" { policy = "read" } agent_prefix "" { policy = "read" }';
    await api('PUT', '/v1/acl/policy', { Name: 'read-all', Rules: rules });
    const reader = (await api('PUT', '/v1/acl/token', {
      Description: 'dashboard',
      Policies: [{ Name: 'read-all' }],
    })) as { readonly SecretID: string };
    await logIn(reader.SecretID);
    await page.locator('main').getByText('dashboard').waitFor();
    await page.goto(`${base}/ui/dc1/kv/config/web/flags.json/edit`);
    const value = page.getByLabel('Value of flags.json');
    await expect.poll(() => value.inputValue()).toBe('{"banner": true}');
    await page.getByText('key "config/web/flags.json" { policy = "write" }').waitFor();
    expect(await value.getAttribute('readonly')).not.toBeNull();
    expect(await page.getByRole('button', { name: 'Save' }).count()).toBe(0);
  });

  test('a concurrent change to a key is not overwritten', async () => {
    await logIn(master);
    await page.goto(`${base}/ui/dc1/kv/config/web/flags.json/edit`);
    const value = page.getByLabel('Value of flags.json');
    await value.fill('{"banner": "mine"}');
    await api('PUT', '/v1/kv/config/web/flags.json?flags=18446744073709551615', '{"banner": "theirs"}');
    await page.getByText('This key was modified while you were editing it.').waitFor();
    await page.getByText('{"banner": "theirs"}').waitFor();
    expect(await page.getByRole('button', { name: 'Save', exact: true }).isDisabled()).toBe(true);
    await page.getByRole('button', { name: 'Overwrite' }).click();
    // The note disappears when the request starts, so only the announcement shows that the key is written.
    await page.getByRole('status').getByText('Saved').waitFor({ state: 'attached' });
    await page.getByText('This key was modified').waitFor({ state: 'detached' });
    expect(await api('GET', '/v1/kv/config/web/flags.json?raw')).toEqual({ banner: 'mine' });
    // All 64 bits of the flags are preserved.
    const { text } = await agent.get('/v1/kv/config/web/flags.json?token=' + master);
    expect(text).toContain('"Flags": 18446744073709551615');
  });

  test(`with ${manyServices} services, the filter finds one and only visible rows are rendered`, async () => {
    for (let start = 0; start < manyServices; start += servicesPerNode) {
      const Node = start === 0 ? 'far' : `far-${start}`;
      const services = Array.from({ length: Math.min(servicesPerNode, manyServices - start) }, (_, index) => {
        const name = `svc-${start + index}`;
        return { Service: { Verb: 'set', Node, Service: { ID: name, Service: name, Port: 1 } } };
      });
      await api('PUT', '/v1/txn', [{ Node: { Verb: 'set', Node: { Node, Address: '10.9.9.9' } } }, ...services]);
    }
    await page.goto(`${base}/ui/dc1/services`);
    await page.getByText(`${manyServices.toLocaleString('en')} services have no check`).waitFor();
    expect(await page.locator('.services .row').count()).toBeLessThan(150);
    await page.getByLabel('Filter services').fill(`svc-${manyServices - 1}`);
    await page.getByRole('link', { name: `svc-${manyServices - 1}`, exact: true }).click();
    await page.getByText('10.9.9.9:1', { exact: true }).first().waitFor();
  });

  test('a host with hundreds of services renders only the visible rows', async () => {
    const ids = Array.from({ length: 300 }, (_, index) => `own-${index}`);
    onTestFinished(async () => {
      for (const ID of ids) await api('PUT', `/v1/agent/service/deregister/${ID}`);
    });
    for (const ID of ids) await api('PUT', '/v1/agent/service/register', { ID, Name: ID, Port: 1 });
    await logIn(master);
    await page.goto(`${base}/ui/`);
    // The live region repeats the summary after a delay, so a locator for the summary must be limited to one of them.
    await page.getByRole('status').getByText('300 instances have no check.').waitFor({ state: 'attached' });
    await page.locator('main').getByText('300 instances have no check.').waitFor();
    expect(await page.locator('.host .row').count()).toBeLessThan(100);
    await page.mouse.move(10, 300);
    await page.mouse.wheel(0, 1e6);
    await page.getByRole('link', { name: 'own-299', exact: true }).waitFor();
  });

  test('a service without a container shows its address and how to add a check', async () => {
    await api('PUT', '/v1/agent/service/register', { Name: 'byhand', Port: 4711 });
    await logIn(master);
    await page.setViewportSize({ width: 1200, height: 800 });
    await page.goto(`${base}/ui/`);
    const row = page.getByRole('row').filter({ hasText: 'byhand' });
    await row.getByText('127.0.0.1:4711').waitFor();
    await page.getByText('"http": "http://127.0.0.1:4711/health"').waitFor();
    // The two cells of the empty row below the table must have the same height, so that the vertical divider between
    // them reaches the bottom of the table.
    const rightCell = page.locator('.host .row.open > .name');
    const leftCell = page.locator('.host .row.open > .source');
    expect((await rightCell.boundingBox())!.height).toBe((await leftCell.boundingBox())!.height);
    await page.getByRole('link', { name: 'Timeline' }).click();
    await page.getByText(/instances? (was|were) registered/).waitFor();
    await api('PUT', '/v1/agent/service/deregister/byhand');
  });

  test('a node without an agent is marked as such and shows the warnings of its services', async () => {
    await api('PUT', '/v1/catalog/register', {
      ...{ Node: 'reef', Address: '10.9.9.7', Service: { Service: 'gull', Port: 1 } },
      Check: { CheckID: 'c', Name: 'c', Status: 'warning', ServiceID: 'gull', Output: 'slow today' },
    });
    await logIn(master);
    await page.goto(`${base}/ui/dc1/nodes/reef`);
    await page.locator('main').getByText('1 instance has a warning.').waitFor();
    await page.getByText('This is an external node.').waitFor();
    await page.setViewportSize({ width: 360, height: 760 });
    await page.goto(`${base}/ui/dc1/nodes`);
    const row = page.getByRole('row').filter({ hasText: 'reef' });
    const agent = (await row.getByText('no agent').boundingBox())!;
    expect((await row.getByText('slow today').boundingBox())!.y).toBeGreaterThanOrEqual(agent.y + agent.height);
    await page.setViewportSize({ width: 1200, height: 800 });
    await api('PUT', '/v1/catalog/deregister', { Node: 'reef' });
  });

  test('an instance whose host sends no report has its plain status, without a time', async () => {
    const register = (Status: string): Promise<unknown> =>
      api('PUT', '/v1/catalog/register', {
        ...{ Node: 'turner', Address: '10.9.9.8', Service: { Service: 'tide', Port: 1 } },
        Check: { CheckID: 'c', Name: 'c', Status, ServiceID: 'tide' },
      });
    await register('passing');
    await page.goto(`${base}/ui/dc1/services/tide`);
    await page.getByText('1 of 1 instance is healthy.').waitFor();
    expect(await page.locator('.is').textContent()).toBe('passing');
    await register('critical');
    await page
      .locator('.is')
      .filter({ hasText: /^critical$/ })
      .waitFor();
    await api('PUT', '/v1/catalog/deregister', { Node: 'turner' });
  });

  test('a healthy service is degraded while the banner says that calls to it fail', async () => {
    await api('PUT', '/v1/catalog/register', {
      ...{ Node: 'deaf', Address: '10.9.9.7', Service: { Service: 'api', Port: 1 } },
      Check: { CheckID: 'c', Name: 'c', Status: 'passing', ServiceID: 'api' },
    });
    const target = '10.9.9.7:1';
    const problems = [{ code: 'instance_unreachable', severity: 'warning', title: 'Unreachable', subject: target }];
    const name = { name: 'api.virtual.consul', service: 'api', datacenter: 'dc1', connections: 1 };
    const addresses = [{ ...name, instances: [{ target, excluded: '' }] }];
    await page.route('**/v1/agent/problems*', (route) => route.fulfill({ json: { problems } }));
    await page.route('**/v1/agent/virtual-addresses*', (route) =>
      route.fulfill({ json: { enabled: true, addresses } }),
    );
    onTestFinished(async () => {
      await page.unrouteAll({ behavior: 'wait' });
      await api('PUT', '/v1/catalog/deregister', { Node: 'deaf' });
    });
    await page.goto(`${base}/ui/dc1/services/api`);
    await page.getByText('degraded: 1 of 1 instance is healthy. Calls from this host fail.').waitFor();
  });

  test('text typed immediately after the / shortcut goes into the search field', async () => {
    await page.goto(`${base}/ui/dc1/services`);
    await page.getByText('services have no check').waitFor();
    // A fast typist presses the next key before the next paint, so the search field must have the focus by then.
    const typedInto = await page.evaluate(`(async () => {
      document.body.dispatchEvent(new KeyboardEvent('keydown', { key: '/', bubbles: true }));
      const { port1, port2 } = new MessageChannel();
      await new Promise((resolve) => {
        port1.onmessage = resolve;
        port2.postMessage('');
      });
      return document.activeElement.getAttribute('aria-label');
    })()`);
    expect(typedInto).toBe('Search');
    await page.keyboard.press('Escape');
  });

  test('a service can be found and revisited with the keyboard alone', async () => {
    await page.goto(`${base}/ui/dc1/services`);
    await page.getByText('services have no check').waitFor();
    await page.keyboard.press('/');
    await page.keyboard.type('svc-42');
    await page.keyboard.press('Enter');
    await page.getByRole('heading', { name: 'svc-42', exact: true }).waitFor();
    // The second key must follow within 1.5 s, so the page's clock is stopped until the next page load.
    await page.evaluate('{ const nowMs = Date.now(); Date.now = () => nowMs; } undefined');
    await page.keyboard.press('g');
    await page.keyboard.press('o');
    await page.getByRole('heading', { name: 'Operations in dc1' }).waitFor();
    await page.keyboard.press('Escape');
    await page.getByRole('heading', { name: 'svc-42', exact: true }).waitFor();
  });

  test('the j and Tab keys move the focus between the rows of the host page', async () => {
    for (const Name of ['first', 'second', 'third']) await api('PUT', '/v1/agent/service/register', { Name });
    await logIn(master);
    await page.goto(`${base}/ui/`);
    const lines = page.locator('.split-table a.go');
    await expect.poll(() => lines.count()).toBe(3);
    const hasFocus = async (at: number): Promise<boolean> =>
      (await lines.nth(at).and(page.locator(':focus')).count()) === 1;
    // The key presses are retried, because the rows can be reordered between them while the page is still loading.
    const selectsSecondRow = async (): Promise<boolean> => {
      await page.evaluate('document.activeElement.blur()');
      await page.keyboard.press('j');
      await page.keyboard.press('j');
      return await hasFocus(1);
    };
    await expect.poll(selectsSecondRow, { timeout: 30_000 }).toBe(true);
    // Tab is pressed twice, because the first press stops at the copy button of the address.
    await page.keyboard.press('Tab');
    await page.keyboard.press('Tab');
    await expect.poll(() => hasFocus(2)).toBe(true);
  });

  test('the Operations page lists each datacenter with its own outage or replication problem', async () => {
    const healthy = { Primary: false, Leader: 'a', Servers: 3, Healthy: 3, Error: '', Copies: [] };
    const roles = { What: 'ACL roles', LastSuccess: '2026-03-01T11:58:00Z', Error: 'No path to datacenter' };
    const all = [
      { ...healthy, Name: 'dc1', Copies: [roles, { ...roles, What: 'intentions', Error: '' }] },
      { ...healthy, Name: 'main', Primary: true, Leader: '', Servers: 0, Error: 'no answer within 2 s' },
    ];
    // This mock also applies to the following tests.
    await page.route('**/v1/internal/ui/datacenters', (route) => route.fulfill({ json: all }));
    await page.goto(`${base}/ui/dc1/operate`);
    await page.getByText('main is unreachable, so queries for services there fail.').waitFor();
    await page.getByRole('row').filter({ hasText: 'ACL roles last synced' }).waitFor();
    await page.getByRole('link', { name: 'main' }).click();
    await expect.poll(() => page.url()).toBe(`${base}/ui/main/operate`);
  });

  // This agent has no token for its own node, so the problem banner is also visible in the following tests.
  test("a banner on every page shows the agent's problems", async () => {
    await logIn(master);
    for (const path of ['', 'dc1/services', 'dc1/kv', 'setting']) {
      await page.goto(`${base}/ui/${path}`);
      const banner = page.getByRole('region', { name: 'Agent problems' });
      await banner.getByText('Registration is blocked: node.').waitFor();
      await banner.getByText('portolan acl set-agent-token agent TOKEN').waitFor();
    }
  });

  test('without agent:read, the banner still reports a missing leader', async () => {
    const anonymous = await browser.newPage();
    await anonymous.route('**/v1/status/leader', (route) => route.fulfill({ body: '""' }));
    await anonymous.goto(`${base}/ui/dc1/services`);
    await anonymous.getByRole('alert').getByText('No cluster leader.').waitFor();
    const problem = { code: 'no_leader', severity: 'critical', title: 'No cluster leader', subject: '', remedy: '' };
    const problems = [{ ...problem, cause: '1 of the 3 expected servers have joined.' }];
    await anonymous.route('**/v1/agent/connectivity', (route) => route.fulfill({ json: { problems } }));
    await anonymous.reload();
    await anonymous.getByText('1 of the 3 expected servers have joined.').waitFor();
    await anonymous.close();
  });

  test.each([
    '',
    'dc1/services',
    'dc1/services/svc-1',
    'dc1/nodes',
    'dc1/nodes/far',
    'dc1/kv/config/web/flags.json/edit',
    'dc1/operate',
    'dc1/acls/tokens',
    'setting',
  ])('axe finds no serious violations on /ui/%s in light and dark mode', async (path) => {
    // Without this setting, axe could measure a colour in the middle of a transition.
    await page.emulateMedia({ reducedMotion: 'reduce' });
    await page.goto(`${base}/ui/${path}`);
    await page.locator('main h1').waitFor();
    // The page's content security policy blocks external scripts, so axe is injected through the debugger.
    await page.evaluate(`${axe}; undefined`);
    // The two modes differ only in their colours, so the other rules run once.
    for (const [colorScheme, options] of [
      ['dark', "{ runOnly: ['color-contrast', 'link-in-text-block'] }"],
      ['light', ''],
    ] as const) {
      await page.emulateMedia({ colorScheme });
      const problems = await page.evaluate(`axe.run(${options}).then(({ violations }) => violations
        .filter(({ impact }) => impact === 'serious' || impact === 'critical')
        .map(({ id, nodes }) => id + ': ' + nodes.map(({ html }) => html.slice(0, 120)).join(' | ')))`);
      expect([colorScheme, problems]).toEqual([colorScheme, []]);
    }
  });

  test('pages fit a phone screen without horizontal scrolling', async () => {
    await page.setViewportSize({ width: 360, height: 760 });
    for (const path of ['', 'dc1/services', 'dc1/nodes', 'dc1/kv/config/web/flags.json/edit', 'dc1/operate']) {
      await page.goto(`${base}/ui/${path}`);
      await page.locator('main h1:visible, main h2:visible').first().waitFor();
      expect([path, await page.evaluate('document.documentElement.scrollWidth')]).toEqual([path, 360]);
    }
  });
});
