// Tests container registration end to end, with a real engine and a real agent process, over HTTP and DNS.
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { AgentProcess } from '../helpers/agents/agent-process.ts';
import { waitUntil } from '../helpers/wait.ts';
import { engineSkipReason, startEngine, type TestEngine } from '../helpers/engine/dockerd.ts';

const skip = engineSkipReason() !== undefined;

interface HealthEntry {
  readonly Service: {
    readonly ID: string;
    readonly Address: string;
    readonly Port: number;
    readonly Tags: readonly string[];
  };
  readonly Checks: readonly {
    readonly CheckID: string;
    readonly Status: string;
    readonly Output: string;
    readonly Type: string;
  }[];
}

describe.skipIf(skip)('an agent with a real engine', () => {
  let engine: TestEngine;
  let agent: AgentProcess;
  const health = async (service: string): Promise<readonly HealthEntry[]> =>
    (await agent.get(`/v1/health/service/${service}`)).json as readonly HealthEntry[];
  const instances = (service: string, count: number): Promise<readonly HealthEntry[]> =>
    waitUntil(
      () => `${count} instances of ${service}\n${agent.log.slice(-3000)}`,
      async () => {
        const found = await health(service);
        return found.length === count && found;
      },
    );

  beforeAll(async () => {
    engine = await startEngine();
    agent = new AgentProcess({
      ports: { http: 21_500, dns: 21_600 },
      address: engine.hostAddress,
      netns: engine.netns,
      env: { DOCKER_HOST: engine.host },
      args: [`-advertise=${engine.hostAddress}`],
    });
    await agent.start();
  });

  afterAll(async () => {
    await agent?.close();
    await engine?.close();
  });

  test('a published port becomes a service in HTTP and DNS, and docker rm removes it', async () => {
    const id = await engine.run('--name', 'hello', '-p', '8081:80', 'acme/one');
    const [entry] = await instances('one', 1);
    expect(entry!.Service).toMatchObject({ Address: engine.hostAddress, Port: 8081 });
    expect(entry!.Service.ID).toMatch(/:hello:80$/);
    // The service is critical until the agent has seen that its port listens.
    await expect.poll(async () => (await agent.get('/v1/health/service/one?passing')).json).toHaveLength(1);
    const srv = await agent.dns('one.service.consul', 'SRV');
    expect(srv).toHaveLength(1);
    expect(srv[0]).toMatchObject({ type: 'SRV', data: { port: 8081 } });
    expect(await agent.dns('one.service.consul', 'A')).toMatchObject([{ type: 'A', data: engine.hostAddress }]);
    await engine.docker('rm', '-f', id);
    await instances('one', 0);
    expect(await agent.dns('one.service.consul', 'A')).toEqual([]);
  });

  // The engine responds to the resulting request path with a redirect.
  test('a Docker check for a container name with a leading slash is critical, and the agent keeps running', async () => {
    const withScripts = new AgentProcess({
      ports: { http: 21_509, dns: 21_609 },
      address: engine.hostAddress,
      netns: engine.netns,
      env: { DOCKER_HOST: engine.host },
      args: [`-advertise=${engine.hostAddress}`, '-enable-script-checks'],
    });
    onTestFinished(() => withScripts.close());
    await withScripts.start();
    const check = { Name: 'slash', DockerContainerID: '/web', Args: ['true'], Interval: '1s' };
    expect((await withScripts.request('PUT', '/v1/agent/check/register', check)).status).toBe(200);
    const checks = await waitUntil('the check result', async () => {
      const { text, json } = await withScripts.get('/v1/agent/checks');
      return text.includes('redirected') && json;
    });
    expect(checks).toMatchObject({ slash: { Status: 'critical' } });
  });

  test('labels set the name, tags and checks, and an exec check runs inside the container', async () => {
    const id = await engine.run(
      ...['--name', 'labelled', '-p', '80'],
      ...['-l', 'SERVICE_NAME=shop', '-l', 'SERVICE_TAGS=a,b'],
      ...['-l', 'SERVICE_CHECK_DOCKER=cat /etc/mood >&2', '-l', 'SERVICE_CHECK_INTERVAL=1s'],
      'acme/one',
    );
    const [entry] = await instances('shop', 1);
    expect(entry!.Service.Tags).toEqual(['a', 'b']);
    await engine.docker('exec', id, 'sh', '-c', 'echo cheerful > /etc/mood');
    const check = await waitUntil(
      () => `the exec check to pass\n${agent.log.slice(-3000)}`,
      async () => {
        const [found] = await health('shop');
        return found?.Checks.find(({ Status, Type }) => Status === 'passing' && Type === 'docker');
      },
    );
    expect(check.Output).toBe('exit status 0');
    await engine.docker('rm', '-f', id);
    await instances('shop', 0);
  });

  test('a HEALTHCHECK of the image becomes a check of the service', async () => {
    const id = await engine.run('--name', 'healthy', '-p', '80', 'acme/health');
    const waitForStatus = (status: string): Promise<unknown> =>
      waitUntil(
        () => `${status}\n${agent.log.slice(-3000)}`,
        async () => {
          const [entry] = await health('health');
          return entry?.Checks.some(({ CheckID, Status }) => CheckID !== 'serfHealth' && Status === status);
        },
      );
    await waitForStatus('passing');
    await engine.docker('exec', id, 'touch', '/tmp/sick');
    await waitForStatus('critical');
    await engine.docker('exec', id, 'rm', '/tmp/sick');
    await waitForStatus('passing');
    await engine.docker('rm', '-f', id);
    await instances('health', 0);
  });

  test('pausing a container makes its service critical, and unpausing restores it', async () => {
    const id = await engine.run('--name', 'sleeper', '-p', '80', '-l', 'SERVICE_NAME=sleeper', 'acme/one');
    await instances('sleeper', 1);
    const passing = async (): Promise<number> =>
      ((await agent.get('/v1/health/service/sleeper?passing')).json as unknown[]).length;
    await engine.docker('pause', id);
    await waitUntil('no passing instance', async () => (await passing()) === 0);
    await engine.docker('unpause', id);
    await waitUntil('a passing instance', async () => (await passing()) === 1);
    await engine.docker('rm', '-f', id);
    await instances('sleeper', 0);
  });

  test('a container is registered and deregistered with the token that its label names', async () => {
    const master = '0f2b9a53-73b1-4a9e-8d5c-4d6f0a6d1c11';
    const acl = `acl { enabled = true default_policy = "deny" tokens { master = "${master}" } }`;
    const strict = new AgentProcess({
      ports: { http: 21_700, dns: 21_800 },
      address: engine.hostAddress,
      netns: engine.netns,
      env: { DOCKER_HOST: engine.host },
      args: [
        ...[`-advertise=${engine.hostAddress}`, '-hcl=primary_datacenter = "dc1"', `-hcl=${acl}`],
        `-hcl=registrator { tokens { shop = "${master}" } }`,
      ],
    });
    const services = async (): Promise<readonly string[]> =>
      Object.keys((await strict.get(`/v1/catalog/services?token=${master}`)).json as object);
    try {
      await strict.start();
      const withoutToken = await engine.run(
        '--name',
        'stranger',
        '-p',
        '80',
        '-l',
        'SERVICE_NAME=stranger',
        'acme/one',
      );
      const named = ['-l', 'SERVICE_NAME=till', '-l', 'SERVICE_TOKEN=shop'];
      const id = await engine.run('--name', 'till', '-p', '80', ...named, 'acme/one');
      await waitUntil(
        () => `the service\n${strict.log.slice(-3000)}`,
        async () => (await services()).includes('till'),
      );
      await waitUntil('the denied registration', () => strict.log.includes('Service registration blocked by ACLs'));
      expect(await services()).not.toContain('stranger');
      await engine.docker('rm', '-f', id, withoutToken);
      await waitUntil('the service to be deregistered', async () => !(await services()).includes('till'));
    } finally {
      await strict.close();
    }
  });

  test('a service with an invalid label is still registered, and the reason is visible', async () => {
    const id = await engine.run(
      ...['--name', 'clumsy', '-p', '80', '-l', 'SERVICE_NAME=clumsy'],
      ...['-l', 'SERVICE_CHECK_HTTP=/', '-l', 'SERVICE_CHECK_INTERVAL=bogus', '-l', 'SERVICE_A.B=1'],
      'acme/one',
    );
    await instances('clumsy', 1);
    const note = await waitUntil('the reason in a check of the service', async () => {
      const [entry] = await health('clumsy');
      return entry?.Checks.find(({ Output }) => Output.includes('bogus'));
    });
    expect(note.Output).toContain('SERVICE_CHECK_INTERVAL');
    await waitUntil(
      () => `the reason in the log\n${agent.log.slice(-3000)}`,
      () => /\[WARN\].*SERVICE_CHECK_INTERVAL.*bogus/.test(agent.log),
    );
    await engine.docker('rm', '-f', id);
    await instances('clumsy', 0);
  });
});

test('without an engine, the agent logs one warning and still serves requests', async () => {
  const agent = new AgentProcess({
    ports: { http: 21_510, dns: 21_610 },
    env: { DOCKER_HOST: 'unix:///nonexistent/docker.sock' },
    args: ['-registrator=true'],
  });
  try {
    await agent.start();
    // The server registers itself in the catalog after the election.
    await waitUntil('the consul service', async () =>
      (await agent.get('/v1/catalog/services')).text.includes('consul'),
    );
    expect((await agent.get('/v1/catalog/services')).json).toEqual({ consul: [] });
    expect((await agent.dns('consul.service.consul', 'A')).length).toBe(1);
    await waitUntil(
      () => `the engine warning\n${agent.log}`,
      () => agent.log.includes('/nonexistent/docker.sock'),
    );
    // The agent logs the outage again as "Problem detected" after five seconds, so that line is not counted.
    const lines = agent.log
      .split('\n')
      .filter((line) => !line.includes('Problem detected'))
      .filter((line) => line.includes('/nonexistent/docker.sock') && /\[(WARN|ERROR)/.test(line));
    expect(lines).toHaveLength(1);
  } finally {
    await agent.close();
  }
});
