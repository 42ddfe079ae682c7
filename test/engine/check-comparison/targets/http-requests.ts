/** HTTP targets that pass only if they get the right request, directly or after redirects. */
import { createServer, type IncomingMessage, type Server } from 'node:http';
import { failed, failsInPortolan, healthy, type Setup, type Target } from '../support/expectations.ts';
import { httpCheckOf, okServer } from '../support/servers.ts';
import { closedAddress } from '../support/target-host.ts';

type Predicate = (request: IncomingMessage, body: string) => boolean;

/** The path `/redirect` responds with `redirect`. Other requests get 200 if they are accepted, and otherwise 400. */
function strictServer(accepts: Predicate, redirect?: { status: number; location: string }): Server {
  return createServer((request, response) => {
    let body = '';
    request.on('data', (chunk: Buffer) => (body += chunk.toString()));
    request.on('end', () => {
      if (redirect !== undefined && request.url === '/redirect') {
        request.socket.end(`HTTP/1.1 ${redirect.status} Moved\r\nLocation: ${redirect.location}\r\n\r\n`);
        return;
      }
      response.writeHead(accepts(request, body) ? 200 : 400);
      response.end(JSON.stringify([request.method, request.url, request.headers, body]));
    });
  });
}

const requires =
  (options: object, accepts: Predicate): Setup =>
  async ({ host }) => ({ ...(await httpCheckOf(host, strictServer(accepts))), ...options });

const hasPath =
  (expected: string): Predicate =>
  ({ url }) =>
    url === expected;

const path =
  (configured: string, expected = configured): Setup =>
  ({ host }) =>
    httpCheckOf(host, strictServer(hasPath(expected)), configured);

const header = (name: string, value: string, options = {}): Setup =>
  requires(
    { Header: { [name]: [value] }, ...options },
    ({ headers }) => headers[name.toLowerCase()] === Buffer.from(value).toString('latin1'),
  );

const credentials =
  (inUrl: string, expected: string): Setup =>
  async ({ host }) => {
    const port = await host.listen(strictServer(({ headers }) => headers.authorization === `Basic ${btoa(expected)}`));
    return { HTTP: `http://${inUrl}@127.0.0.1:${port}/` };
  };

const redirects =
  (status: number, location: string, accepts = hasPath(location), options = {}): Setup =>
  async ({ host }) => ({
    ...(await httpCheckOf(host, strictServer(accepts, { status, location }), '/redirect')),
    ...options,
  });

const post = { Method: 'POST', Body: '{"name":"café"}' };
const isPost: Predicate = ({ method }, body) => method === 'POST' && body === post.Body;

export const httpRequests: readonly Target[] = [
  healthy(
    'HEAD',
    requires({ Method: 'HEAD' }, ({ method }) => method === 'HEAD'),
  ),
  healthy('POST with a body', requires(post, isPost)),
  healthy(
    'POST without a body',
    requires({ Method: 'POST' }, ({ headers }) => headers['content-length'] === '0'),
  ),
  healthy(
    'the default user agent',
    requires({}, ({ headers }) => headers['user-agent'] === 'Consul Health Check'),
  ),
  healthy('another user agent', header('User-Agent', 'probe')),
  healthy('a virtual host', header('Host', 'shop.test')),
  healthy('a bearer token', header('Authorization', 'Bearer abc')),
  healthy('a header in UTF-8 with a body', header('X-Tenant', 'Zürich', post)),
  healthy('a header in UTF-8', header('X-Tenant', '東京')),
  healthy(
    'a Connection header',
    requires({ Header: { Connection: ['Upgrade'] } }, ({ headers }) => /Upgrade/.test(headers.connection ?? '')),
  ),
  healthy('a user and a password', credentials('user:secret', 'user:secret')),
  healthy('an encoded password', credentials('user:a%40b%2F', 'user:a@b/')),
  healthy('a password without a user', credentials(':token', ':token')),
  healthy('no path', path('', '/')),
  healthy('a query', path('/health?full=1&tags[]=a+b')),
  healthy('a fragment', path('/health#top', '/health')),
  healthy('an encoded slash', path('/aliveness-test/%2F')),
  healthy('a double slash', path('//health')),
  healthy('a space in the path', path('/my app', '/my%20app')),
  healthy('a vertical bar in the path', path('/a[1]|b', '/a%5B1%5D%7Cb')),
  healthy('brackets in the path', path('/a[1]')),
  healthy('a path in UTF-8', path('/café', '/caf%C3%A9')),
  healthy('a redirect to another path', redirects(301, '/health')),
  healthy('a relative redirect', redirects(302, './a/../health', hasPath('/health'))),
  healthy('a redirect in UTF-8', redirects(302, '/café', hasPath('/caf%C3%A9'))),
  healthy(
    'a redirect from POST to GET',
    redirects(303, '/health', ({ method }) => method === 'GET', post),
  ),
  healthy('a redirect that keeps the body', redirects(307, '/health', isPost, post)),
  healthy('a redirect to another host', async (context) => {
    const port = await context.host.listen(okServer());
    return redirects(308, `http://app.test:${port}/`)(context);
  }),
  healthy(
    'an IPv6 zone',
    async ({ host }) => ({ HTTP: `http://[::1%25lo]:${await host.listen(okServer(), '::1')}/` }),
    failsInPortolan('A URL with an IPv6 zone'),
  ),
  failed('a wrong password', credentials('user:wrong', 'user:secret')),
  failed(
    'a redirect to an error',
    redirects(302, '/error', () => false),
  ),
  failed('a redirect to a closed port', redirects(302, `http://${closedAddress}/`)),
  failed('a redirect loop', redirects(302, '/redirect')),
  failed('a URL without a scheme', async ({ host }) => ({ HTTP: `localhost:${await host.listen(okServer())}/` })),
];
