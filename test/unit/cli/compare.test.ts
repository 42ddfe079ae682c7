// Tests `portolan compare` against a fake engine and a fake agent on loopback. It checks the output and exit codes,
// that the command only reads, and that -watch reports each difference once.
import { afterEach, expect, test } from 'vitest';
import { startFakeEngine } from './fake-engine.ts';
import { type FakeAgent, fakeAgent, run } from '../../helpers/components/cli.ts';

const closers: (() => Promise<void>)[] = [];
afterEach(async () => {
  for (const close of closers.splice(0)) await close();
});

const flags = ['-advertise=10.0.0.1', '-hostname=h'];
const shop = { ID: 'h:web1:80', Service: 'shop', Address: '10.0.0.1', Port: 8080, Tags: ['blue'], Meta: {} };
const postgres = { ID: 'db', Service: 'postgres', Address: '', Port: 5432, Tags: [], Meta: {} };

async function engine(): Promise<{ DOCKER_HOST: string }> {
  const { host, close } = await startFakeEngine();
  closers.push(close);
  return { DOCKER_HOST: host };
}

/** @param services The registered services. The array is read on each request, so that a test can change it. */
async function agentWith(services: readonly unknown[]): Promise<FakeAgent> {
  const agent = await fakeAgent({
    'GET /v1/agent/services': (_, response) =>
      void response.end(JSON.stringify(Object.fromEntries(services.map((each) => [(each as typeof shop).ID, each])))),
    'GET /v1/agent/checks': { json: {} },
  });
  closers.push(() => agent.close());
  return agent;
}

test('compare without differences exits with code 0, lists unrelated services and writes nothing', async () => {
  const agent = await agentWith([shop, postgres]);
  const { exit, stdout, stderr } = await agent.run(['compare', ...flags], { env: await engine() });
  expect({ exit, stderr }).toEqual({ exit: 0, stderr: '' });
  expect(stdout).toBe(
    `No differences at http://${agent.address}: Portolan would register the same 1 service.\n` +
      '\nThese services are not affected, because no registrator created them:\n  db (postgres)\n',
  );
  expect(new Set(agent.requests.map(({ method }) => method))).toEqual(new Set(['GET']));
});

test('compare exits with code 1 for a difference and shows its cause and a flag that removes it', async () => {
  const agent = await agentWith([{ ...shop, Address: '10.9.9.9' }]);
  const env = await engine();
  const { exit, stdout } = await agent.run(['compare', ...flags], { env });
  expect(exit).toBe(1);
  expect(stdout).toContain(': Portolan would register 1 service, of which 0 are unchanged.\n');
  expect(stdout).toContain('address: now 10.9.9.9, with Portolan 10.0.0.1\n  affects: h:web1:80\n  because: ');
  expect(stdout).toContain("  set:     -ip=10.9.9.9 (registrator.ip in the agent's configuration)\n");
  expect(stdout).toContain('  or:      label SERVICE_IP=10.9.9.9 on web1\n');
  expect((await agent.run(['compare', ...flags, '-ip=10.9.9.9'], { env })).exit).toBe(0);
});

test('compare supports JSON output and uses colour only when enabled', async () => {
  const agent = await agentWith([{ ...shop, Tags: ['blue', 'new'] }, postgres]);
  const env = await engine();
  const json = await agent.run(['compare', ...flags, '-format=json'], { env });
  expect(json.exit).toBe(1);
  expect(JSON.parse(json.stdout)).toMatchObject({
    agent: `http://${agent.address}`,
    wanted: 1,
    same: 0,
    differences: [
      {
        what: 'tag',
        registered: 'new',
        portolan: '',
        set: [{ what: 'label', name: 'SERVICE_TAGS', value: 'blue,new' }],
        services: [{ id: 'h:web1:80', container: 'web1' }],
      },
    ],
    others: [{ id: 'db', name: 'postgres', address: '', port: 5432 }],
  });
  const colored = await agent.run(['compare', ...flags], { env, isTTY: true });
  expect(colored.stdout).toContain('\u001b[33mtag\u001b[0m');
  const plain = await agent.run(['compare', ...flags], { env: { ...env, NO_COLOR: '1' }, isTTY: true });
  expect(plain.stdout).not.toContain('\u001b');
});

test('compare exits with code 2 for an unreachable agent or engine, or an invalid command line', async () => {
  const missingAgentEnv = { CONSUL_HTTP_ADDR: 'unix:///nonexistent/agent.sock' };
  const withoutAgent = await run(['compare', ...flags], { env: { ...missingAgentEnv, ...(await engine()) } });
  expect([withoutAgent.exit, withoutAgent.stderr]).toEqual([
    2,
    expect.stringContaining('Cannot query the agent at unix://'),
  ]);
  const agent = await agentWith([]);
  const withoutEngine = await agent.run(['compare', ...flags], {
    env: { DOCKER_HOST: 'unix:///nonexistent/docker.sock' },
  });
  expect([withoutEngine.exit, withoutEngine.stderr]).toEqual([
    2,
    expect.stringContaining('Cannot query the Docker daemon at unix://'),
  ]);
  for (const wrong of ['-frob', '-format=xml', '-naming=x', 'word']) {
    expect((await agent.run(['compare', ...flags, wrong], { env: await engine() })).exit, wrong).toBe(2);
  }
});

test('-watch reports each difference once, including later ones, until it is interrupted', async () => {
  const services = [{ ...shop, Service: 'store' }];
  const agent = await agentWith(services);
  let interrupt = (): void => undefined;
  let initialRequestCount = 0;
  const { exit, stdout } = await agent.run(['compare', ...flags, '-resync=1', '-watch', '-format=json'], {
    env: await engine(),
    onReady: (callback) => (interrupt = callback),
    onOutput: (text) => {
      if (text.includes('"store"')) {
        initialRequestCount = agent.requests.length;
        services.push({ ...shop, ID: 'h:gone:80' });
      } else interrupt();
    },
  });
  expect(exit).toBe(1);
  expect(agent.requests.length).toBeGreaterThan(initialRequestCount);
  const lines = stdout.trim().split('\n');
  expect(lines.map((line) => (JSON.parse(line) as { what: string }).what)).toEqual(['name', 'service']);
});

test('compare treats -namespace as a label prefix and does not send it to the agent as a Consul namespace', async () => {
  const agent = await agentWith([shop]);
  const { exit } = await agent.run(['compare', ...flags, '-namespace=acme'], { env: await engine() });
  expect(exit).toBe(0);
  expect(agent.requests.filter(({ url }) => url.includes('ns='))).toEqual([]);
});
