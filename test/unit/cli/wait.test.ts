import { afterEach, beforeEach, expect, test } from 'vitest';
import { fakeAgent, type FakeAgent } from '../../helpers/components/cli.ts';
import { useStallTolerantTimers } from './stall-tolerant-timers.ts';

let agent: FakeAgent | undefined;
beforeEach(useStallTolerantTimers);
afterEach(() => agent?.close());

function instance(ID: string, container: string, ...checks: readonly object[]): object {
  const Meta = { 'portolan-engine': 'E', 'portolan-container': container, 'portolan-port': '80/tcp' };
  const Checks = checks.map((check) => ({ CheckID: 'c', Name: 'HTTP', Notes: '', Output: '', Type: 'http', ...check }));
  return { Node: { Node: 'host-1' }, Service: { ID, Service: 'db', Meta }, Checks };
}

const passing = instance('a', 'A', { Status: 'passing' });

test.each<[string, readonly object[], readonly string[], string]>([
  ['one passing instance', [passing, instance('b', 'B', { Status: 'critical' })], [], ''],
  ['no instance', [], [], 'the service db is not registered'],
  [
    'a warning',
    [instance('a', 'A', { Status: 'warning', Output: 'slow' })],
    [],
    'a on host-1: the check "HTTP" is warning: slow',
  ],
  [
    'a stopping container',
    [instance('a', 'A', { CheckID: 'service:a:container', Status: 'passing', Output: 'stopping' })],
    [],
    'stopping',
  ],
  [
    'two ports of one container',
    [passing, instance('b', 'A')],
    ['-min-healthy=2'],
    'has 1 passing instance and needs 2',
  ],
])('wait reports the state of a service with %s', async (_, json, flags, reason) => {
  agent = await fakeAgent({ 'GET /v1/health/service/db': { json } });
  const { exit, stderr } = await agent.run(['wait', '-timeout=0s', ...flags, 'db']);
  expect([exit, stderr]).toEqual([reason === '' ? 0 : 1, expect.stringContaining(reason)]);
});

test.each([
  [[], 'Missing required argument'],
  [['db', '-timeout=1s'], 'must come before'],
  [['-min-healthy=0', 'db'], 'at least 1'],
  [['-min-healthy=2', '-container=db'], 'needs a service name'],
])('wait rejects the arguments %j', async (args, message) => {
  agent = await fakeAgent({});
  expect(await agent.run(['wait', ...args])).toMatchObject({ exit: 1, stderr: expect.stringContaining(message) });
});

test.each([
  [[80, 9229], true],
  [[9229], false],
])('for a refused check of a container with the ports %j, the hint about its label is %s', async (ports, hasHint) => {
  const id = 'a'.repeat(64);
  const services = ports.map((port) => ({
    ID: `db:${port}`,
    Service: 'db',
    Meta: { 'portolan-engine': 'E', 'portolan-container': id, 'portolan-port': `${port}/tcp` },
  }));
  const refused = { CheckID: 'c', Name: 'HTTP', Status: 'critical', Output: 'connect: connection refused' };
  const json = services.map((Service) => ({
    Node: { Node: 'a' },
    Service,
    Checks: Service.ID === 'db:80' ? [] : [refused],
  }));
  agent = await fakeAgent({
    'GET /v1/agent/services': { json: Object.fromEntries(services.map((each) => [each.ID, each])) },
    [`GET /v1/agent/registrator/${id}`]: { status: 404, text: '' },
    'GET /v1/health/service/db': { json },
  });
  const { stderr } = await agent.run(['wait', '-timeout=0s', `-container=${id}`]);
  expect(stderr).toContain('connection refused');
  expect(/If port 9229 is unused.*SERVICE_80_CHECK_HTTP/.test(stderr)).toBe(hasHint);
});

test('a name is not taken for the start of a container ID, as Docker would take it', async () => {
  const id = `db${'0'.repeat(10)}`;
  const mail = instance('mail:25', id) as { Service: object };
  agent = await fakeAgent({
    'GET /v1/agent/services': { json: { 'mail:25': { ...mail.Service, Service: 'mail' } } },
    'GET /v1/agent/self': { status: 403, text: 'Permission denied' },
    'GET /v1/agent/checks': { json: {} },
    'GET /v1/agent/registrator/db': { json: { engines: [{ containers: [{ id, name: 'mail', startedAt: 'now' }] }] } },
    'GET /v1/health/service/db': { json: [] },
    'GET /v1/health/service/mail': { json: [mail] },
  });
  expect((await agent.run(['wait', '-timeout=0s', 'db'])).stderr).toContain('the service db is not registered');
  expect((await agent.run(['drain', '-wait=0s', 'db'])).stderr).toContain('knows no container "db"');
});

test('a service is found while the lookup of a container gets no response', async () => {
  let json: readonly object[] = [];
  agent = await fakeAgent({
    'GET /v1/agent/services': { json: {} },
    'GET /v1/agent/registrator/db': () => void (json = [passing]),
    'GET /v1/health/service/db': (_, response) => void response.end(JSON.stringify(json)),
  });
  expect(await agent.run(['wait', '-timeout=4s', 'db'])).toMatchObject({ exit: 0, stdout: 'Passing: db\n' });
});

test('a denied lookup is not repeated, because the agent logs each denial as an error', async () => {
  const denied = { status: 403, text: 'Permission denied' };
  const requestsOf = (path: string) => agent!.requests.filter(({ url }) => url === `/v1/agent/${path}`);
  let hasRepeated = false;
  agent = await fakeAgent({
    'GET /v1/agent/services': (_, response) => {
      hasRepeated = requestsOf('services').length > 2;
      response.end('{}');
    },
    'GET /v1/agent/checks': { json: {} },
    'GET /v1/agent/self': denied,
    'GET /v1/agent/registrator/db': denied,
    'GET /v1/health/service/db': (_, response) => void response.end(JSON.stringify(hasRepeated ? [passing] : [])),
  });
  expect(await agent.run(['wait', 'db'])).toMatchObject({ exit: 0 });
  // A repeated lookup would have begun before the next read of the catalog.
  expect(requestsOf('registrator/db')).toHaveLength(1);
});
