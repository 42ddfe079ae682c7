// Tests the origin policy, which rejects cross-origin browser requests and DNS rebinding, with the headers that real
// browsers and tools send. The result must depend only on headers that a web page's scripts cannot change.
import type { IncomingHttpHeaders } from 'node:http';
import { afterEach, describe, expect, test } from 'vitest';
import { httpOptionDefaults } from '../../../src/http/index.ts';
import { OriginPolicy, type OriginSettings, type OriginDecision } from '../../../src/http/origin-policy.ts';
import { start, stopAll } from './harness.ts';

afterEach(stopAll);

const firefox = 'Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0';
/** The headers of every browser request. */
const browser = {
  'user-agent': firefox,
  accept: '*/*',
  'accept-language': 'en-US,en;q=0.5',
  'accept-encoding': 'gzip, deflate',
  connection: 'keep-alive',
};
const local = 'localhost:8500';

function check(
  headers: IncomingHttpHeaders,
  settings: Partial<OriginSettings> = {},
  method = 'GET',
  isEncrypted = false,
): OriginDecision {
  const all = { nodeName: 'Harbour-1', dnsDomain: 'consul.', allowedOrigins: [], responseHeaders: {}, ...settings };
  return new OriginPolicy(all).check(method, headers, isEncrypted);
}
const fetched = (site: string, more: IncomingHttpHeaders = {}): IncomingHttpHeaders => ({
  ...browser,
  host: local,
  'sec-fetch-site': site,
  'sec-fetch-mode': 'cors',
  'sec-fetch-dest': 'empty',
  ...more,
});

describe('clients that are not browsers', () => {
  test.each<[string, IncomingHttpHeaders]>([
    ['curl', { 'user-agent': 'curl/8.14.1', accept: '*/*' }],
    ['wget', { 'user-agent': 'Wget/1.25.0', accept: '*/*', 'accept-encoding': 'identity', connection: 'Keep-Alive' }],
    ['Go', { 'user-agent': 'Go-http-client/1.1', 'accept-encoding': 'gzip' }],
    ['Python', { 'user-agent': 'python-requests/2.32', accept: '*/*', connection: 'keep-alive' }],
    [
      'Node.js fetch',
      { 'user-agent': 'node', connection: 'keep-alive', 'accept-language': '*', 'sec-fetch-mode': 'cors' },
    ],
    ['Deno fetch', { 'user-agent': 'Deno/2.5.6', accept: '*/*', 'accept-language': '*' }],
    ['PowerShell', { 'user-agent': 'Mozilla/5.0 (Windows NT; en-US) WindowsPowerShell/5.1', connection: 'Keep-Alive' }],
    ['no headers', {}],
    ['a script with Accept-Language', { 'accept-language': 'en', connection: 'keep-alive' }],
    [
      'OkHttp with Accept-Language',
      { 'user-agent': 'okhttp/4.12.0', 'accept-language': 'de', 'accept-encoding': 'gzip', connection: 'Keep-Alive' },
    ],
    [
      'axios with Accept-Language',
      { ...browser, 'user-agent': 'axios/1.7.9', 'accept-encoding': 'gzip, compress, deflate, br' },
    ],
  ])('a request with any host name is allowed from a non-browser client: %s', (_, headers) => {
    expect(check({ host: 'consul.example.com:8500', ...headers })).toBeNull();
    expect(check({ host: 'consul.example.com:8500', ...headers }, {}, 'PUT')).toBeNull();
  });
});

describe('same-origin requests and user navigation', () => {
  test.each<[string, IncomingHttpHeaders]>([
    ['a same-origin page', fetched('same-origin')],
    ['the address bar', fetched('none', { 'sec-fetch-mode': 'navigate', 'sec-fetch-dest': 'document' })],
    ['an extension', fetched('none', { origin: 'chrome-extension://abc' })],
    ['a link', fetched('cross-site', { 'sec-fetch-mode': 'navigate', 'sec-fetch-dest': 'document' })],
    ['an IP address', { ...browser, host: '10.0.0.5:8500' }],
    ['a write to an IP address', { ...browser, host: '10.0.0.5:8500', origin: 'http://10.0.0.5:8500' }],
    ['an IPv6 address', { ...browser, host: '[2001:db8::5]:8500', origin: 'http://[2001:db8::5]:8500' }],
    ['the default port', { ...browser, host: '10.0.0.5:80', origin: 'http://10.0.0.5' }],
    ['the node name', { ...browser, host: 'harbour-1:8500' }],
    ['a host name without a dot', { ...browser, host: 'portolan:8500' }],
    ["a name in the agent's DNS domain", { ...browser, host: 'Host-1.node.consul:8500' }],
    ['a name below localhost', { ...browser, host: 'portolan.localhost.:8500' }],
  ])('a same-origin request or navigation is allowed: %s', (_, headers) => {
    expect(check(headers)).toBeNull();
  });
});

describe('cross-origin requests', () => {
  const refused = (allow: string): unknown => ({ refusal: expect.stringContaining(`allowed_origins = ["${allow}"]`) });

  test.each<[string, string, IncomingHttpHeaders]>([
    ['a fetch', 'https://evil.example', fetched('cross-site', { origin: 'https://evil.example' })],
    ['from another port', 'http://localhost:3000', fetched('same-site', { origin: 'http://localhost:3000' })],
    ['from a local file', 'null', fetched('cross-site', { origin: 'null' })],
    [
      'from a script tag',
      'https://evil.example',
      fetched('cross-site', { 'sec-fetch-mode': 'no-cors', referer: 'https://evil.example/a' }),
    ],
    ['from an unknown origin', 'https://HOST', fetched('cross-site', { 'sec-fetch-mode': 'no-cors' })],
    [
      'from a frame',
      'https://evil.example',
      fetched('cross-site', {
        'sec-fetch-mode': 'navigate',
        'sec-fetch-dest': 'iframe',
        referer: 'https://evil.example/',
      }),
    ],
    ['without Sec-Fetch', 'http://evil.example', { ...browser, host: '10.0.0.5:8500', origin: 'http://evil.example' }],
  ])('a cross-origin request is rejected: %s', (_, allow, headers) => {
    expect(check(headers)).toEqual(refused(allow));
    expect(check(headers, {}, 'PUT')).toEqual(refused(allow));
  });

  test('a cross-site form submission is rejected, unlike a cross-site link', () => {
    const form = { 'sec-fetch-mode': 'navigate', 'sec-fetch-dest': 'document', origin: 'https://evil.example' };
    expect(check(fetched('cross-site', form), {}, 'POST')).toEqual(refused('https://evil.example'));
  });

  test('a cross-origin request is also rejected over TLS', () => {
    expect(check(fetched('cross-site', { origin: 'https://evil.example' }), {}, 'GET', true)).not.toBeNull();
  });
});

describe('DNS rebinding', () => {
  const host = 'rebound.example:8500';
  test.each<[string, IncomingHttpHeaders]>([
    ['a read is rejected', browser],
    ['a write is rejected', { ...browser, origin: `http://${host}` }],
    ['a forged User-Agent is rejected', { ...browser, 'user-agent': 'curl/8' }],
    [
      'a range request with a forged User-Agent is rejected',
      { ...browser, 'user-agent': 'curl/8', 'accept-encoding': 'identity', range: 'bytes=0-' },
    ],
    ['a request through a proxy is rejected', { ...browser, connection: 'close' }],
  ])('with an unknown host name, %s', (_, headers) => {
    const verdict = check({ ...headers, host });
    expect(verdict).toEqual({ refusal: expect.stringContaining('allowed_origins = ["rebound.example"]') });
  });

  test.each([
    'rebound.myconsul',
    'node.consul.rebound.example',
    'rebound.mylocalhost',
    'localhost.rebound.example',
    'harbour-1.rebound.example',
    '10.0.0.5.rebound.example',
  ])('the host name %s, which only resembles a trusted one, is rejected', (name) => {
    expect(check({ ...browser, host: `${name}:8500` })).toEqual({ refusal: expect.stringContaining(name) });
  });

  test('an unknown host name is allowed over TLS', () => {
    expect(check({ ...browser, host }, {}, 'GET', true)).toBeNull();
  });

  test.each(['rebound.example', 'http://rebound.example:8500', 'https://rebound.example:8500/', '*'])(
    'an unknown host name is allowed by the allowed_origins entry %s',
    (allowed) => {
      expect(check({ ...browser, host }, { allowedOrigins: [allowed] })).toBeNull();
    },
  );

  test.each(['example', 'http://rebound.example', 'https://other.example'])(
    'an unknown host name is not allowed by the allowed_origins entry %s',
    (allowed) => {
      expect(check({ ...browser, host }, { allowedOrigins: [allowed] })).not.toBeNull();
    },
  );
});

describe('allowed origins', () => {
  const origin = 'https://ops.example';
  const crossOrigin = fetched('cross-site', { origin });

  test.each([origin, 'HTTPS://Ops.Example:443/', 'ops.example', '*'])(
    'a cross-origin request is allowed by the allowed_origins entry %s',
    (allowed) => {
      expect(check(crossOrigin, { allowedOrigins: [allowed] })).toEqual({ allowedOrigin: origin });
    },
  );

  test('a configured Access-Control-Allow-Origin header allows its origin, and the policy adds no CORS headers of its own', () => {
    for (const value of [origin, '*']) {
      expect(check(crossOrigin, { responseHeaders: { 'access-control-allow-origin': value } })).toBeNull();
    }
    expect(
      check(crossOrigin, { responseHeaders: { 'Access-Control-Allow-Origin': 'https://x.example' } }),
    ).not.toBeNull();
  });

  test('a configured Access-Control-Allow-Origin: * header does not allow an unknown host name', () => {
    const responseHeaders = { 'Access-Control-Allow-Origin': '*' };
    expect(check({ ...browser, host: 'rebound.example' }, { responseHeaders })).not.toBeNull();
  });
});

describe('through the HTTP server', () => {
  const leader = { 'Status.Leader': () => '10.0.0.1:8300' };
  const path = '/v1/status/leader';
  const origin = 'https://ops.example';

  test('a cross-origin request is rejected, and the response names the setting that would allow it', async () => {
    const { get, send, calls } = await start(leader);
    const refused = await get(path, { Origin: origin });
    expect([refused.status, refused.headers['Access-Control-Allow-Origin']]).toEqual([403, undefined]);
    expect(refused.body).toContain('http_config { allowed_origins = ["https://ops.example"] }');
    const preflight = { Origin: origin, 'Access-Control-Request-Method': 'PUT' };
    expect((await send('OPTIONS', '/v1/kv/a', { headers: preflight })).status).toBe(403);
    expect((await send('PUT', '/v1/kv/a', { headers: { Origin: origin }, body: 'x' })).status).toBe(403);
    expect(calls).toEqual([]);
  });

  test('an allowed origin can read the response and send a token', async () => {
    const settings = {
      allowedOrigins: ['ops.example'],
      responseHeaders: { 'access-control-allow-origin': 'https://x' },
    };
    const { get, send } = await start(leader, settings);
    const response = await get(path, { Origin: origin });
    expect(response).toMatchObject({ status: 200, headers: { 'Access-Control-Allow-Origin': origin } });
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

  test('configured CORS headers are sent unchanged', async () => {
    const { get } = await start(leader, { responseHeaders: { 'Access-Control-Allow-Origin': '*' } });
    const { status, headers } = await get(path, { Origin: origin });
    expect([status, headers['Access-Control-Allow-Origin'], headers['Vary']]).toEqual([200, '*', 'Accept-Encoding']);
  });

  test('a reload applies new allowed origins', async () => {
    const { get, server } = await start(leader);
    expect((await get(path, { Origin: origin })).status).toBe(403);
    server.reload({ ...httpOptionDefaults, datacenter: 'dc1', allowedOrigins: ['*'] });
    expect((await get(path, { Origin: origin })).status).toBe(200);
  });
});
