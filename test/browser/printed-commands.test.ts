// Gives awkward names to the pages that offer commands, and reads those with Bash and the programs' parsers.
import { execFileSync } from 'node:child_process';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { shellQuote } from '../../src/base/lib/index.ts';
import { bundle } from '../helpers/agents/bundle.ts';
import { TestAgent } from '../helpers/agents/test-agent.ts';
import { awkwardNames, meaningOf, ordinaryName, withName, wordsInShell } from '../helpers/printed-commands.ts';
import { browserSkipReason, openBrowser, openPage } from './support.ts';

describe.skipIf(browserSkipReason() !== undefined)('the commands of the web UI', async () => {
  // The API rejects a path with an unprintable character, so such a name has no page.
  const names = (await awkwardNames(12)).filter((name) => !/[\p{Cc}\p{Cf}]/u.test(name));
  let agent: TestAgent;
  let browser: Browser;
  let page: Page;

  beforeAll(async () => {
    agent = await TestAgent.start({ config: { ui: true } });
    for (const name of [ordinaryName, ...names]) {
      const Service = { ID: name, Service: name, Meta: { 'portolan-container': name } };
      const Check = { Name: 'agentCheck', Status: 'passing' };
      await agent.put('/v1/catalog/register', { Node: `node-${name}`, Address: name, Service, Check });
      await agent.put(`/v1/kv/${encodeURIComponent(name)}`, 'value');
    }
    browser = await openBrowser();
    ({ page } = await openPage(browser));
    // Only a node with an agent has a maintenance mode, but the leader would remove a made-up node with that check.
    const isFirstRead = ({ pathname, searchParams }: URL): boolean =>
      pathname.startsWith('/v1/health/service/') && !searchParams.has('index');
    await page.route(isFirstRead, async (route) => {
      const response = await route.fetch();
      await route.fulfill({ response, body: (await response.text()).replaceAll('agentCheck', 'serfHealth') });
    });
  });

  afterAll(async () => {
    await browser?.close();
    await agent?.close();
  });

  /** The start of the commands for the agent's own host, which runs a clone's build on another port. */
  const localCli = (): string => `PORTOLAN_HTTP_ADDR=127.0.0.1:${agent.ports.http} node ${shellQuote(bundle)}`;

  async function offered(program: string): Promise<string> {
    const start = program === 'portolan kv get' ? program.replace('portolan', localCli()) : program;
    return (await page.locator(`[data-copy^="${start} "]`).first().getAttribute('data-copy'))!;
  }

  test('a command for this host works in any directory', async () => {
    await page.goto(`http://localhost:${agent.ports.http}/ui/dc1/kv/${ordinaryName}/edit`);
    expect(execFileSync('sh', ['-c', await offered('portolan kv get')], { cwd: '/', encoding: 'utf8' })).toBe(
      'value\n',
    );
  });

  /** @param programs The start of each command that the page must offer. */
  async function meaningsOn(path: readonly string[], programs: readonly string[]): Promise<unknown> {
    // With this host name, the page offers an SSH tunnel instead of a link.
    await page.goto(`http://localhost:${agent.ports.http}/ui/dc1/${path.map(encodeURIComponent).join('/')}`);
    if (path.includes('instances')) await page.getByLabel('The agent runs in a container').uncheck();
    const commands: string[] = [];
    for (const program of programs) commands.push((await offered(program)).replace(localCli(), 'portolan'));
    return await Promise.all(wordsInShell(commands).map((calls) => Promise.all(calls.map(meaningOf))));
  }

  test.each([
    ['a service', (name: string) => ['services', name], ['curl']],
    [
      'an instance',
      (name: string) => ['services', name, 'instances', `node-${name}`, name],
      ['portolan drain', 'portolan maint', 'ssh'],
    ],
    ['a key', (name: string) => ['kv', name, 'edit'], ['portolan kv get']],
  ])('the commands for %s mean the same with an awkward name', { timeout: 120_000 }, async (_, pathOf, programs) => {
    const expected = await meaningsOn(pathOf(ordinaryName), programs);
    for (const name of names) expect(await meaningsOn(pathOf(name), programs), name).toEqual(withName(expected, name));
  });
});
