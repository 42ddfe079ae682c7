// Checks that a third-party page cannot access the agent through a visitor's browser.
import { createServer, type Server } from 'node:http';
import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { AgentProcess } from '../helpers/agents/agent-process.ts';
import { freePort } from '../helpers/free-ports.mjs';
import { browserSkipReason, openBrowser } from './support.ts';

/** A host name that resolves to this machine, as it would after DNS rebinding. */
const rebound = 'rebound.example.com';

describe.skipIf(browserSkipReason() !== undefined)('access from a third-party page', () => {
  let agent: AgentProcess;
  let browser: Browser;
  let thirdParty: Server;
  let ports: { http: number; dns: number };
  let thirdPartyPort: number;

  beforeAll(async () => {
    ports = { http: await freePort(), dns: await freePort() };
    thirdPartyPort = await freePort();
    agent = new AgentProcess({ ports });
    await agent.start();
    await agent.request('PUT', '/v1/kv/secret', 'word');
    thirdParty = createServer((_, response) => {
      response.setHeader('Content-Type', 'text/html');
      response.end('<h1>Win a boat</h1>');
    });
    await new Promise<void>((resolve) => thirdParty.listen(thirdPartyPort, '127.0.0.1', resolve));
    browser = await openBrowser(rebound);
  });
  afterAll(async () => {
    await browser?.close();
    await new Promise((resolve) => thirdParty.close(resolve));
    await agent?.close();
  });

  /** Returns the results of reads and writes by a script on `page`, in both CORS and no-cors mode. */
  async function tryEverything(page: string, target: string): Promise<unknown> {
    const tab = await browser.newPage();
    try {
      await tab.goto(page);
      return await tab.evaluate(`(async () => {
        const attempt = (path, options) => fetch(${JSON.stringify(target)} + path, options).then(
          async (response) => [response.status, (await response.text()).includes('word')], () => 'failed');
        return [
          await attempt('/v1/kv/secret?raw'),
          await attempt('/v1/kv/secret?raw', { mode: 'no-cors' }),
          await attempt('/v1/kv/written', { method: 'PUT', body: 'x' }),
          await attempt('/v1/agent/service/deregister/x', { method: 'POST', mode: 'no-cors', body: 'x' }),
        ];
      })()`);
    } finally {
      await tab.close();
    }
  }

  test('a third-party page cannot read or write from another origin', async () => {
    const target = `http://127.0.0.1:${ports.http}`;
    const got = await tryEverything(`http://127.0.0.1:${thirdPartyPort}/`, target);
    // The CORS requests fail. The no-cors requests get opaque responses, which have status 0 and no body.
    expect(got).toEqual(['failed', [0, false], 'failed', [0, false]]);
    expect((await agent.request('GET', '/v1/kv/written')).status).toBe(404);
  });

  test('a third-party page cannot read or write through DNS rebinding, and the error page explains why', async () => {
    const target = `http://${rebound}:${ports.http}`;
    expect(await tryEverything(`${target}/ui/`, target)).toEqual(Array.from({ length: 4 }, () => [403, false]));
    expect((await agent.request('GET', '/v1/kv/written')).status).toBe(404);
    const tab = await browser.newPage();
    await tab.goto(`${target}/ui/`);
    await tab.getByText('allowed_origins').waitFor();
  });
});
