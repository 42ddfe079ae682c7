// Tests the engine client against an in-process server on a Unix socket, for cases that a real engine rarely produces.
import { mkdtempSync, renameSync, rmSync } from 'node:fs';
import { createServer, type IncomingMessage, type ServerResponse, type Server } from 'node:http';
import { type AddressInfo, Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import url from 'node:url';
import { inspect } from 'node:util';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { EngineError, type EngineEvent } from '../../../../src/base/interfaces/index.ts';
import { subscribeGraceMs, DockerodeEngine } from '../../../../src/platform/docker/dockerode-engine.ts';
import { engineRequestTimeoutMs } from '../../../../src/platform/docker/engine-connection.ts';
import { engineEndpoint } from '../../../../src/platform/docker/endpoint-resolution.ts';
import { SeededRandom } from '../../../helpers/sim/seeded-random.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';
import { recordingLogger, recordingMetrics } from '../../../helpers/components/checks.ts';

let dir: string;
let server: Server;
let clock: VirtualClock;
let requests: string[];
let handleRequest: (request: IncomingMessage, response: ServerResponse) => void;

beforeEach(async () => {
  dir = mkdtempSync(join(tmpdir(), 'portolan-engine-unit-'));
  clock = new VirtualClock({ drain: () => new Promise((resolve) => void setImmediate(resolve)) });
  requests = [];
  handleRequest = (_request, response) => response.writeHead(404).end('{"message":"page not found"}');
  server = createServer((request, response) => {
    requests.push(`${request.method} ${request.url}`);
    if (request.url === '/version') response.end('{"ApiVersion":"1.41"}');
    else handleRequest(request, response);
  });
  await new Promise<void>((resolve) => void server.listen(join(dir, 'docker.sock'), resolve));
});

afterEach(() => {
  server.closeAllConnections();
  server.close();
  rmSync(dir, { recursive: true, force: true });
});

function engine(path = join(dir, 'docker.sock')): DockerodeEngine {
  return new DockerodeEngine({
    endpoint: engineEndpoint({ DOCKER_HOST: `unix://${path}` }),
    clock,
    random: new SeededRandom(1),
    logger: recordingLogger().logger,
    metrics: recordingMetrics().metrics,
  });
}

const json = (response: ServerResponse, status: number, body: unknown): void => {
  response.writeHead(status, { 'Content-Type': 'application/json' }).end(JSON.stringify(body));
};

describe('requests', () => {
  test('concurrent requests negotiate the API version once, and use the engine’s version if it is older than the client’s', async () => {
    handleRequest = (_request, response) => json(response, 200, []);
    const docker = engine();
    await Promise.all([docker.listContainers({ all: true }), docker.listContainers({ all: false })]);
    expect(requests.sort()).toEqual([
      'GET /v1.41/containers/json?all=false',
      'GET /v1.41/containers/json?all=true',
      'GET /version',
    ]);
  });

  test('the client works through a proxy that restricts the Docker API, and an error names the denied request', async () => {
    server.removeAllListeners('request').on('request', ({ url = '' }: IncomingMessage, response: ServerResponse) => {
      if (url === '/_ping') response.writeHead(200, { 'Api-Version': '1.54' }).end('OK');
      else if (url === '/v1.54/version') json(response, 200, { ApiVersion: '1.54', MinAPIVersion: '1.52' });
      else if (url.startsWith('/v1.52/containers/json')) json(response, 200, []);
      else response.writeHead(403).end('<html>403 Forbidden</html>');
    });
    const docker = engine();
    expect(await docker.listContainers({ all: true })).toEqual([]);
    await expect(docker.info()).rejects.toThrow('denied GET /info with status 403; allow this request');
  });

  test('the container ID is URL-encoded in the request path', async () => {
    handleRequest = (_request, response) => json(response, 200, { Id: 'x' });
    await engine().inspectContainer('a/b c');
    expect(requests).toContain('GET /v1.41/containers/a%2Fb%20c/json');
  });

  test('an error response becomes an EngineError with its status and message', async () => {
    handleRequest = (_request, response) => json(response, 404, { message: 'No such container: x' });
    await expect(engine().inspectContainer('x')).rejects.toEqual(new EngineError('No such container: x', 404));
    handleRequest = (_request, response) => response.writeHead(500).end('plain text');
    await expect(engine().info()).rejects.toMatchObject({
      statusCode: 500,
      message: expect.stringContaining('plain text'),
    });
  });

  test('a redirect becomes an EngineError and is not followed', async () => {
    handleRequest = (_request, response) => response.writeHead(301, { Location: '/v1.41/containers/web/json' }).end();
    const docker = engine();
    const redirected = { name: 'EngineError', statusCode: 301, message: expect.stringContaining('redirected') };
    await expect(docker.inspectContainer('/web')).rejects.toMatchObject(redirected);
    await expect(docker.logs('/web', 1, new AbortController().signal)).rejects.toMatchObject(redirected);
    await expect(docker.exec('/web', { argv: ['true'], timeoutMs: 1000, outputBytesMax: 100 })).rejects.toMatchObject(
      redirected,
    );
    expect(requests).not.toContain('GET /v1.41/containers/web/json');
  });

  test('an error response whose message is not a string becomes an EngineError', async () => {
    handleRequest = (_request, response) => json(response, 500, { message: { code: 7 } });
    await expect(engine().info()).rejects.toMatchObject({ name: 'EngineError', statusCode: 500 });
  });

  test('requests time out if the engine does not respond', async () => {
    handleRequest = () => undefined;
    const docker = engine();
    let error: unknown;
    void docker.info().catch((reason: unknown) => {
      error = reason;
    });
    while (!requests.includes('GET /v1.41/info')) await new Promise((resolve) => setImmediate(resolve));
    await clock.advance(engineRequestTimeoutMs);
    expect(error).toMatchObject({
      statusCode: undefined,
      message: expect.stringContaining('did not respond to GET /info within 30 s'),
    });
  });

  test('a request fails no later than its timeout if the connection breaks during the response', async () => {
    handleRequest = (_request, response) => {
      response.writeHead(200, { 'Content-Length': '100' }).write('{"half');
      setImmediate(() => response.destroy());
    };
    let error: unknown;
    void engine()
      .info()
      .catch((reason: unknown) => {
        error = reason;
      });
    while (!requests.includes('GET /v1.41/info')) await new Promise((resolve) => setImmediate(resolve));
    await clock.advance(engineRequestTimeoutMs);
    expect(error).toBeInstanceOf(EngineError);
  });

  test('an aborted request rejects with the abort reason', async () => {
    handleRequest = () => undefined;
    const abort = new AbortController();
    const running = engine().info(abort.signal);
    abort.abort(new Error('no longer wanted'));
    await expect(running).rejects.toThrow('no longer wanted');
  });
});

describe('the requests on the wire', () => {
  const { signal } = new AbortController();
  const command = { argv: ['true'], timeoutMs: 1000, outputBytesMax: 100, skipsShellProbe: true };

  test('a helper container has its configuration only in the body, and starts without a body', async () => {
    const bodies: string[] = [];
    handleRequest = (request, response) => {
      if (request.method === 'GET') return json(response, request.url!.includes('/images/') ? 200 : 404, {});
      void text(request).then((body) => {
        // Docker refuses a start whose body has an unknown length.
        bodies.push(request.headers['transfer-encoding'] ?? body);
        response.end();
      });
    };
    await engine().runHelper({ argv: ['probe'], hostConfig: {}, networks: ['a/b'], labels: {} }, signal);
    const name = /\?name=([\w-]+)$/.exec(requests.find((request) => request.startsWith('POST'))!)![1]!;
    expect(requests.filter((request) => !request.startsWith('GET'))).toEqual([
      `POST /v1.41/containers/create?name=${name}`,
      'POST /v1.41/networks/a%2Fb/connect',
      `POST /v1.41/containers/${name}/attach?stream=true&stdout=true&stderr=true`,
      `POST /v1.41/containers/${name}/start`,
      `DELETE /v1.41/containers/${name}?force=true&v=true`,
    ]);
    const [creation, connection, , start] = bodies;
    expect(JSON.parse(creation!)).toMatchObject({ Image: 'portolan', Entrypoint: ['probe'] });
    expect([connection, start]).toEqual([JSON.stringify({ Container: name }), '']);
  });

  test.each<[string, (docker: DockerodeEngine, signal: AbortSignal) => Promise<unknown>]>([
    ['/images/a%2Fb/json', (docker, signal) => docker.inspectImage('a/b', signal)],
    ['/networks/a%2Fb', (docker, signal) => docker.inspectNetwork('a/b', signal)],
    ['/networks', (docker, signal) => docker.listNetworks(signal)],
    ['/containers/a%2Fb/stats?stream=false&one-shot=true', (docker, signal) => docker.readUsage('a/b', signal)],
    ['/containers/a%2Fb/logs?stdout=1&stderr=1&timestamps=1&tail=5', (docker, signal) => docker.logs('a/b', 5, signal)],
  ])('an abort closes the connection of GET %s', async (path, send) => {
    const abort = new AbortController();
    const closed = new Promise((resolve) => {
      handleRequest = (request) => {
        request.socket.once('close', resolve);
        abort.abort(new Error('no longer needed'));
      };
    });
    await expect(send(engine(), abort.signal)).rejects.toThrow('no longer needed');
    await closed;
    expect(requests.at(-1)).toBe(`GET /v1.41${path}`);
  });

  test('the error of a streamed request has only the message of the engine', async () => {
    handleRequest = ({ url = '' }, response) =>
      url.endsWith('/exec') ? json(response, 201, { Id: 'e1' }) : json(response, 500, { message: 'the disk is full' });
    await expect(engine().logs('web', 5, signal)).rejects.toMatchObject({ message: 'the disk is full' });
    await expect(engine().exec('web', command)).rejects.toMatchObject({
      message: 'start exec failed for container web with status 500: body: the disk is full err: <nil>',
    });
  });
});

test('30 concurrent execs succeed without calling util.inspect on a socket', { tags: 'ci' }, async () => {
  let formatted = 0;
  const count = (): string => {
    formatted++;
    return 'a connection';
  };
  Object.defineProperty(Socket.prototype, inspect.custom, { configurable: true, value: count });
  try {
    handleRequest = (request, response) => {
      if (request.method === 'HEAD') response.end();
      else if (request.url!.endsWith('/start')) setImmediate(() => response.end());
      else json(response, request.method === 'POST' ? 201 : 200, { Id: 'x', Running: false, ExitCode: 0 });
    };
    const docker = engine();
    const options = { argv: ['true'], timeoutMs: 1000, outputBytesMax: 100 };
    const results = await Promise.all(Array.from({ length: 30 }, (_, at) => docker.exec(`c${at}`, options)));
    expect(results.map(({ exitCode }) => exitCode)).toEqual(Array.from({ length: 30 }, () => 0));
    expect(formatted).toBe(0);
  } finally {
    delete (Socket.prototype as { [inspect.custom]?: unknown })[inspect.custom];
  }
});

test('requests over TCP use the path prefix in DOCKER_HOST and ignore DOCKER_CERT_PATH', async () => {
  const tcp = createServer((request, response) => {
    requests.push(`${request.headers.host} ${request.url}`);
    json(response, 200, { ApiVersion: '1.41', ID: 'it' });
  });
  await new Promise<void>((resolve) => void tcp.listen(0, '127.0.0.1', resolve));
  const address = `127.0.0.1:${(tcp.address() as AddressInfo).port}`;
  const parse = vi.spyOn(url, 'parse');
  vi.stubEnv('DOCKER_HOST', `tcp://${address}/proxy`);
  vi.stubEnv('DOCKER_CERT_PATH', '/no/such/folder');
  try {
    const deps = { clock, random: new SeededRandom(1), logger: recordingLogger().logger };
    const docker = new DockerodeEngine({
      ...deps,
      endpoint: engineEndpoint(process.env),
      metrics: recordingMetrics().metrics,
    });
    expect(await docker.info()).toMatchObject({ ID: 'it' });
    expect(requests).toEqual([`${address} /proxy/version`, `${address} /proxy/v1.41/info`]);
    expect(parse).not.toHaveBeenCalled();
    expect(process.env['DOCKER_HOST']).toBe(`tcp://${address}/proxy`);
  } finally {
    vi.unstubAllEnvs();
    parse.mockRestore();
    tcp.close();
  }
});

describe('events', () => {
  const subscribe = (docker: DockerodeEngine, signal: AbortSignal, since?: string) => {
    const events: EngineEvent[] = [];
    let open = false;
    const ended = docker.events(
      { types: ['container'], events: ['start', 'die'], ...(since === undefined ? {} : { since }) },
      {
        onOpen: () => {
          open = true;
        },
        onEvent: (event) => events.push(event),
      },
      signal,
    );
    return { events, ended, isOpen: () => open };
  };
  const event =
    '{"Type":"container","Action":"start","Actor":{"ID":"abc","Attributes":{}},"time":1,"timeNano":1000000000000000001}';

  test('events are requested with filters and since, and are delivered in order until the stream ends', async () => {
    handleRequest = (_request, response) => {
      response.writeHead(200).write(event.slice(0, 20));
      setImmediate(() => response.end(`${event.slice(20)}\n${event}\n`));
    };
    const { events, ended, isOpen } = subscribe(engine(), new AbortController().signal, '12.000000034');
    await ended;
    expect(isOpen()).toBe(true);
    expect(events.map(({ timeNano }) => timeNano)).toEqual(['1000000000000000001', '1000000000000000001']);
    const query = new URL(requests[1]!.slice(4), 'http://x').searchParams;
    expect(Object.fromEntries(query)).toEqual({
      since: '12.000000034',
      filters: '{"type":["container"],"event":["start","die"]}',
    });
  });

  test('the event stream fails if the connection breaks or the signal aborts', async () => {
    let open: ServerResponse | undefined;
    handleRequest = (_request, response) => {
      response.writeHead(200).write(`${event}\n`);
      open = response;
    };
    const broken = subscribe(engine(), new AbortController().signal);
    broken.ended.catch(() => undefined);
    while (broken.events.length === 0) await new Promise((resolve) => setImmediate(resolve));
    open?.destroy();
    await expect(broken.ended).rejects.toBeInstanceOf(EngineError);
    const abort = new AbortController();
    const aborted = subscribe(engine(), abort.signal);
    aborted.ended.catch(() => undefined);
    while (aborted.events.length === 0) await new Promise((resolve) => setImmediate(resolve));
    abort.abort(new Error('agent stops'));
    await expect(aborted.ended).rejects.toThrow('agent stops');
  });
});

test('onOpen is called after a grace period if the engine withholds the response headers until the first event', async () => {
  let opened = 0;
  const events: EngineEvent[] = [];
  let respond = (): void => undefined;
  handleRequest = (_request, response) => {
    respond = () =>
      void response.end('{"Type":"container","Action":"start","Actor":{"ID":"abc","Attributes":{}},"time":1}\n');
  };
  const handlers = {
    onOpen: () => {
      opened++;
    },
    onEvent: (event: EngineEvent) => void events.push(event),
  };
  const ended = engine().events({ types: [], events: [] }, handlers, new AbortController().signal);
  while (requests.length < 2) await new Promise((resolve) => setImmediate(resolve));
  await clock.advance(subscribeGraceMs);
  expect(opened).toBe(1);
  await clock.advance(24 * 3_600_000);
  respond();
  await ended;
  expect([opened, events.length]).toEqual([2, 1]);
});

describe('connection errors', () => {
  test('connection errors suggest a fix for a missing socket', async () => {
    await expect(engine(join(dir, 'nothing.sock')).info()).rejects.toMatchObject({
      statusCode: undefined,
      message: expect.stringMatching(/the socket does not exist\. Start Docker, or set DOCKER_HOST$/),
    });
  });

  test('connection errors point out that a socket without a listener may be stale', async () => {
    const path = join(dir, 'docker.sock');
    const docker = engine();
    // The test needs a socket file without a listener, as a killed engine leaves it. Closing the server deletes the
    // file at its original path, so the file is renamed first.
    renameSync(path, join(dir, 'stale.sock'));
    server.close();
    await expect(engine(join(dir, 'stale.sock')).info()).rejects.toMatchObject({
      message: expect.stringContaining('connection refused'),
    });
    await expect(docker.info()).rejects.toBeInstanceOf(EngineError);
  });
});
