// Headers as browsers and tools send them; what pages cannot change decides.
import type { IncomingHttpHeaders } from 'node:http';
import { afterEach, describe, expect, test } from 'vitest';
import { httpOptionDefaults } from '../../../src/http/index.ts';
import { Origins, type OriginSettings, type Verdict } from '../../../src/http/origin-policy.ts';
import { start, stopAll } from './harness.ts';

afterEach(stopAll);

const firefox = 'Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0';
/** Every request of a browser has these. */
const browser = {
  'user-agent': firefox,
  accept: '*/*',
  'accept-language': 'en-US,en;q=0.5',
  'accept-encoding': 'gzip, deflate',
  connection: 'keep-alive',
};
const local = 'localhost:8500';

function judge(
  headers: IncomingHttpHeaders,
  settings: Partial<OriginSettings> = {},
  method = 'GET',
  isEncrypted = false,
): Verdict {
  const all = { nodeName: 'Harbour-1', dnsDomain: 'consul.', allowedOrigins: [], responseHeaders: {}, ...settings };
  return new Origins(all).judge(method, headers, isEncrypted);
}
const fetched = (site: string, more: IncomingHttpHeaders = {}): IncomingHttpHeaders => ({
  ...browser,
  host: local,
  'sec-fetch-site': site,
  'sec-fetch-mode': 'cors',
  'sec-fetch-dest': 'empty',
  ...more,
});

describe('nobody is refused who is no browser, whatever the name', () => {
  test.each<[string, IncomingHttpHeaders]>([
    ['curl', { 'user-agent': 'curl/8.14.1', accept: '*/*' }],
    ['wget', { 'user-agent': 'Wget/1.25.0', accept: '*/*', 'accept-encoding': 'identity', connection: 'Keep-Alive' }],
    ['Go', { 'user-agent': 'Go-http-client/1.1', 'accept-encoding': 'gzip' }],
    ['Python', { 'user-agent': 'python-requests/2.32', accept: '*/*', connection: 'keep-alive' }],
    [
      'fetch of Node.js',
      { 'user-agent': 'node', connection: 'keep-alive', 'accept-language': '*', 'sec-fetch-mode': 'cors' },
    ],
    ['fetch of Deno', { 'user-agent': 'Deno/2.5.6', accept: '*/*', 'accept-language': '*' }],
    ['PowerShell', { 'user-agent': 'Mozilla/5.0 (Windows NT; en-US) WindowsPowerShell/5.1', connection: 'Keep-Alive' }],
    ['nothing at all', {}],
  ])('%s', (_, headers) => {
    expect(judge({ host: 'consul.example.com:8500', ...headers })).toBeNull();
    expect(judge({ host: 'consul.example.com:8500', ...headers }, {}, 'PUT')).toBeNull();
  });
});

describe('our own pages, and people', () => {
  test.each<[string, IncomingHttpHeaders]>([
    ['a page of ours', fetched('same-origin')],
    ['the address bar', fetched('none', { 'sec-fetch-mode': 'navigate', 'sec-fetch-dest': 'document' })],
    ['an extension', fetched('none', { origin: 'chrome-extension://abc' })],
    ['a link', fetched('cross-site', { 'sec-fetch-mode': 'navigate', 'sec-fetch-dest': 'document' })],
    ['an address', { ...browser, host: '10.0.0.5:8500' }],
    ['an address, writing', { ...browser, host: '10.0.0.5:8500', origin: 'http://10.0.0.5:8500' }],
    ['an address of IPv6', { ...browser, host: '[2001:db8::5]:8500', origin: 'http://[2001:db8::5]:8500' }],
    ['the usual port', { ...browser, host: '10.0.0.5:80', origin: 'http://10.0.0.5' }],
    ['the name of the node', { ...browser, host: 'harbour-1:8500' }],
    ['a name that nobody outside can have', { ...browser, host: 'portolan:8500' }],
    ['a name of our own DNS', { ...browser, host: 'Host-1.node.consul:8500' }],
    ['a name of this machine', { ...browser, host: 'portolan.localhost.:8500' }],
  ])('%s', (_, headers) => {
    expect(judge(headers)).toBeNull();
  });
});

describe('pages of others', () => {
  const refused = (allow: string): unknown => ({ refusal: expect.stringContaining(`allowed_origins = ["${allow}"]`) });

  test.each<[string, string, IncomingHttpHeaders]>([
    ['reading', 'https://evil.example', fetched('cross-site', { origin: 'https://evil.example' })],
    ['of another port', 'http://localhost:3000', fetched('same-site', { origin: 'http://localhost:3000' })],
    ['of a file', 'null', fetched('cross-site', { origin: 'null' })],
    [
      'as a script',
      'https://evil.example',
      fetched('cross-site', { 'sec-fetch-mode': 'no-cors', referer: 'https://evil.example/a' }),
    ],
    ['that does not say which', 'https://its-host', fetched('cross-site', { 'sec-fetch-mode': 'no-cors' })],
    [
      'in a frame',
      'https://evil.example',
      fetched('cross-site', {
        'sec-fetch-mode': 'navigate',
        'sec-fetch-dest': 'iframe',
        referer: 'https://evil.example/',
      }),
    ],
    ['without Sec-Fetch', 'http://evil.example', { ...browser, host: '10.0.0.5:8500', origin: 'http://evil.example' }],
  ])('%s', (_, allow, headers) => {
    expect(judge(headers)).toEqual(refused(allow));
    expect(judge(headers, {}, 'PUT')).toEqual(refused(allow));
  });

  test('a form that is sent is no link', () => {
    const form = { 'sec-fetch-mode': 'navigate', 'sec-fetch-dest': 'document', origin: 'https://evil.example' };
    expect(judge(fetched('cross-site', form), {}, 'POST')).toEqual(refused('https://evil.example'));
  });

  test('certificates do not help them', () => {
    expect(judge(fetched('cross-site', { origin: 'https://evil.example' }), {}, 'GET', true)).not.toBeNull();
  });
});

describe('a name that was made to point here', () => {
  const host = 'rebound.example:8500';
  test.each<[string, IncomingHttpHeaders]>([
    ['reading', browser],
    ['writing', { ...browser, origin: `http://${host}` }],
    ['as somebody else', { ...browser, 'user-agent': 'curl/8' }],
    ['behind a proxy', { ...browser, connection: 'close' }],
  ])('%s', (_, headers) => {
    const verdict = judge({ ...headers, host });
    expect(verdict).toEqual({ refusal: expect.stringContaining('allowed_origins = ["rebound.example"]') });
  });

  test('with a certificate for it, it is ours', () => {
    expect(judge({ ...browser, host }, {}, 'GET', true)).toBeNull();
  });

  test.each(['rebound.example', 'http://rebound.example:8500', 'https://rebound.example:8500/', '*'])(
    'is a name of ours with %s',
    (allowed) => {
      expect(judge({ ...browser, host }, { allowedOrigins: [allowed] })).toBeNull();
    },
  );

  test.each(['example', 'http://rebound.example', 'https://other.example'])('is none with %s', (allowed) => {
    expect(judge({ ...browser, host }, { allowedOrigins: [allowed] })).not.toBeNull();
  });
});

describe('pages that are allowed', () => {
  const origin = 'https://ops.example';
  const asking = fetched('cross-site', { origin });

  test.each([origin, 'HTTPS://Ops.Example:443/', 'ops.example', '*'])('by %s', (allowed) => {
    expect(judge(asking, { allowedOrigins: [allowed] })).toEqual({ granted: origin });
  });

  test('by headers that are configured: nothing is added', () => {
    for (const value of [origin, '*']) {
      expect(judge(asking, { responseHeaders: { 'access-control-allow-origin': value } })).toBeNull();
    }
    expect(judge(asking, { responseHeaders: { 'Access-Control-Allow-Origin': 'https://x.example' } })).not.toBeNull();
  });

  test('a header that lets every page read makes no name ours', () => {
    const responseHeaders = { 'Access-Control-Allow-Origin': '*' };
    expect(judge({ ...browser, host: 'rebound.example' }, { responseHeaders })).not.toBeNull();
  });
});

describe('over a connection', () => {
  const leader = { 'Status.Leader': () => '10.0.0.1:8300' };
  const path = '/v1/status/leader';
  const origin = 'https://ops.example';

  test('another page is refused, with the setting that lets it in', async () => {
    const { get, send, calls } = await start(leader);
    const refused = await get(path, { Origin: origin });
    expect([refused.status, refused.headers['Access-Control-Allow-Origin']]).toEqual([403, undefined]);
    expect(refused.body).toContain('http_config { allowed_origins = ["https://ops.example"] }');
    const preflight = { Origin: origin, 'Access-Control-Request-Method': 'PUT' };
    expect((await send('OPTIONS', '/v1/kv/a', { headers: preflight })).status).toBe(403);
    expect((await send('PUT', '/v1/kv/a', { headers: { Origin: origin }, body: 'x' })).status).toBe(403);
    expect(calls).toEqual([]);
  });

  test('an allowed one may read the answer and send a token', async () => {
    const settings = {
      allowedOrigins: ['ops.example'],
      responseHeaders: { 'access-control-allow-origin': 'https://x' },
    };
    const { get, send } = await start(leader, settings);
    const answer = await get(path, { Origin: origin });
    expect(answer).toMatchObject({ status: 200, headers: { 'Access-Control-Allow-Origin': origin } });
    const headers = {
      Origin: origin,
      'Access-Control-Request-Method': 'PUT',
      'Access-Control-Request-Headers': 'x-consul-token',
    };
    expect(await send('OPTIONS', '/v1/kv/a', { headers })).toMatchObject({
      status: 200,
      headers: {
        'Access-Control-Allow-Origin': origin,
        'Access-Control-Allow-Methods': 'GET, PUT, POST, DELETE',
        'Access-Control-Allow-Headers': 'x-consul-token',
      },
    });
  });

  test('headers that are configured work as they did', async () => {
    const { get } = await start(leader, { responseHeaders: { 'Access-Control-Allow-Origin': '*' } });
    const { status, headers } = await get(path, { Origin: origin });
    expect([status, headers['Access-Control-Allow-Origin'], headers['Vary']]).toEqual([200, '*', 'Accept-Encoding']);
  });

  test('a reload takes other origins', async () => {
    const { get, server } = await start(leader);
    expect((await get(path, { Origin: origin })).status).toBe(403);
    server.reload({ ...httpOptionDefaults, datacenter: 'dc1', allowedOrigins: ['*'] });
    expect((await get(path, { Origin: origin })).status).toBe(200);
  });
});
