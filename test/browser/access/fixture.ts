/** Shares one agent with a default-deny ACL policy and one browser between the tests of a file. */
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import type { Browser, Locator, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect } from 'vitest';
import { AgentProcess } from '../../helpers/agents/agent-process.ts';
import { freePort } from '../../helpers/free-ports.mjs';
import { waitUntil } from '../../helpers/wait.ts';
import { openBrowser, openPage } from '../support.ts';

export const managementSecret = '6f0c1c1e-3ba0-4a1c-9d5b-8d2a7c1a9b11';
export const recoverySecret = 'recovery-secret';
export const nodeName = 'host-1';
const config = `primary_datacenter = "dc1"
acl {
  enabled = true
  default_policy = "deny"
  tokens { master = "${managementSecret}" agent = "${managementSecret}" agent_master = "${recoverySecret}" }
}`;
const axe = readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8');
/** The maximum number of Tab presses to reach a control. */
const tabsMax = 60;

export interface Token {
  readonly AccessorID: string;
  readonly SecretID: string;
}

export class AclUi {
  agent!: AgentProcess;
  base = '';
  #browser: Browser | undefined;
  #tabs: Awaited<ReturnType<typeof openPage>>[] = [];

  /** Registers the hooks of the surrounding suite. */
  constructor() {
    beforeAll(async () => {
      const ports = { http: await freePort(), dns: await freePort() };
      this.base = `http://127.0.0.1:${ports.http}`;
      this.agent = new AgentProcess({ ports, args: ['-registrator=false', `-node=${nodeName}`, '-hcl', config] });
      await this.agent.start();
      const isReady = async (): Promise<boolean> =>
        (await this.agent.get(`/v1/catalog/nodes?token=${managementSecret}`)).text.includes(nodeName);
      await waitUntil(() => 'the management token and the local node', isReady, 30_000);
      this.#browser = await openBrowser();
    });
    afterEach(async () => {
      const tabs = this.#tabs.splice(0);
      for (const { page } of tabs) await page.context().close();
      expect(tabs.flatMap(({ pageErrors }) => pageErrors)).toEqual([]);
    });
    afterAll(async () => {
      await this.#browser?.close();
      await this.agent?.close();
    });
  }

  /** Sends a request with the management token. */
  async api<T = Record<string, unknown>>(method: string, path: string, body?: unknown): Promise<T> {
    const response = await fetch(`${this.base}${path}`, {
      method,
      headers: { 'X-Consul-Token': managementSecret },
      ...(body === undefined ? {} : { body: typeof body === 'string' ? body : JSON.stringify(body) }),
    });
    const text = await response.text();
    if (!response.ok) throw new Error(`${path}: ${response.status} ${text}`);
    return (text === '' ? undefined : JSON.parse(text)) as T;
  }

  /** Creates a policy and a token that both have this name. */
  async createToken(name: string, rules: string): Promise<Token> {
    await this.api('PUT', '/v1/acl/policy', { Name: name, Rules: rules });
    return await this.api<Token>('PUT', '/v1/acl/token', { Description: name, Policies: [{ Name: name }] });
  }

  /** Opens a new tab that is logged in with `secret`. The tab is closed after the test. */
  async open(path: string, secret = managementSecret): Promise<Page> {
    const tab = await openPage(this.#browser!);
    this.#tabs.push(tab);
    if (secret !== '') await tab.page.addInitScript(`sessionStorage.setItem('portolan-token', '${secret}')`);
    await tab.page.goto(`${this.base}/ui/${path}`);
    return tab.page;
  }

  /** Shows another page without loading the application again. */
  async visit(page: Page, path: string): Promise<void> {
    await page.evaluate(`history.pushState(null, '', '/ui/${path}'); dispatchEvent(new PopStateEvent('popstate'))`);
  }
}

/** Presses Tab until `target` has the focus. */
export async function tabTo(target: Locator): Promise<void> {
  await target.waitFor();
  for (let presses = 0; presses < tabsMax; presses++) {
    if (await target.evaluate((element) => element.matches(':focus'))) return;
    await target.page().keyboard.press('Tab');
  }
  throw new Error(`Tab does not reach ${String(target)}`);
}

/** Checks the page with axe in light and dark mode, and checks that it does not scroll sideways on a phone. */
export async function expectAccessible(page: Page): Promise<void> {
  // The page's content security policy blocks external scripts, so axe is injected through the debugger.
  if (!(await page.evaluate("'axe' in window"))) await page.evaluate(`${axe}; undefined`);
  // Without this setting, axe could measure a row's colour in the middle of a transition.
  await page.emulateMedia({ reducedMotion: 'reduce' });
  const violations = (options: string): Promise<unknown> =>
    page.evaluate(`axe.run(${options}).then(({ violations }) => violations
      .filter(({ impact }) => impact === 'serious' || impact === 'critical')
      .map(({ id, nodes }) => id + ': ' + nodes.map(({ html }) => html.slice(0, 120)).join(' | ')))`);
  expect(await violations('')).toEqual([]);
  await page.emulateMedia({ colorScheme: 'dark' });
  const size = page.viewportSize()!;
  await page.setViewportSize({ width: 360, height: 760 });
  expect(await violations("{ runOnly: ['color-contrast', 'scrollable-region-focusable'] }")).toEqual([]);
  expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(360);
  await page.setViewportSize(size);
  await page.emulateMedia({ colorScheme: 'light' });
}
