// Tests the warning about a name that several Compose projects use, with the built agent and its commands.
import { execFile } from 'node:child_process';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { bundle } from '../../helpers/agents/bundle.ts';
import { TestAgent } from '../../helpers/agents/test-agent.ts';
import { MockEngine } from '../../helpers/mocks/mock-engine.ts';
import { waitUntil } from '../../helpers/wait.ts';

const engines: MockEngine[] = [];
const agents: TestAgent[] = [];

beforeAll(async () => {
  for (const mode of ['server', 'client'] as const) {
    const engine = await MockEngine.start();
    engines.push(engine);
    const retry_join = agents.map(({ ports }) => `127.0.0.1:${ports.serf_lan}`);
    const config = {
      node_name: mode,
      retry_join,
      registrator: { enabled: true, ip: '192.0.2.10', tags_from_labels: ['traefik.'] },
    };
    agents.push(await TestAgent.start({ mode, config, env: { DOCKER_HOST: engine.host } }));
  }
});
afterAll(() => Promise.all([...agents, ...engines].map((each) => each.close())));

function cli(...[name, ...args]: string[]): Promise<{ code: number; text: string }> {
  const argv = [bundle, name!, `-http-addr=127.0.0.1:${agents[0]!.ports.http}`, ...args];
  return new Promise((resolve) => {
    execFile(process.execPath, argv, { env: { ...process.env, DOCKER_HOST: engines[0]!.host } }, (error, stdout) =>
      resolve({ code: Number(error?.code ?? 0), text: stdout.replaceAll(/\s+/g, ' ') }),
    );
  });
}

test('ps and doctor name the projects that share a name on two hosts, unless both declare it, and do not fail', async () => {
  const run = (host: number, project: string, name: string, labels = {}): void => {
    const compose = { 'com.docker.compose.project': project, 'com.docker.compose.service': name };
    const ports = { 80: 8000 + host, ...(name === 'queue' && { 81: 9000 + host }) };
    engines[host]!.run({
      name: `${project}-${name}`,
      image: name,
      ports,
      labels: { ...compose, SERVICE_NAME: name, ...labels },
    });
  };
  const declared = { SERVICE_SHARED_NAME: 'true' };
  for (const [host, project] of ['shop', 'blog'].entries()) {
    run(host, project, 'redis');
    run(host, project, 'postgres', { SERVICE_NAME: 'db' });
    run(host, project, 'queue');
    run(host, project, 'half', host === 0 ? declared : {});
    run(host, project, 'intended', declared);
    run(host, 'shop', 'replicated');
  }
  for (const node of ['server', 'client']) {
    await waitUntil(`the services of ${node}`, async () => {
      const { text } = await agents[0]!.get(`/v1/catalog/node/${node}`);
      return text.match(/portolan-project/g)?.length === 7;
    });
  }
  const sharedNames = (text: string): string[] =>
    [...text.matchAll(/projects blog \(on client\) and shop \(on server\) share the name ([\w-]+)/g)]
      .map(([, name]) => name!)
      .sort();
  const all = ['db', 'half', 'queue', 'redis'];
  for (const [args, expected] of [
    [['ps'], all],
    [['ps', 'shop-postgres'], ['db']],
    [['doctor', '-metadata=never'], all],
    [['doctor', '-cluster'], all],
  ] as const) {
    // The lookups of a command have a time limit, which a busy machine can exceed.
    const { code, text } = await waitUntil(`the warnings of ${args.join(' ')}`, async () => {
      const result = await cli(...args);
      return sharedNames(result.text).length >= expected.length && result;
    });
    expect([code, sharedNames(text), text.match(/share the name/g)!.length]).toEqual([0, expected, expected.length]);
  }
});

test("doctor warns if a name covers both a service and a port of another host's container with another image", async () => {
  const labels = { SERVICE_NAME: 'site' };
  engines[0]!.run({ name: 'shop-site', image: 'shop:1', ports: { 3000: 3000 }, labels });
  engines[1]!.run({ name: 'blog-site', image: 'blog:1', ports: { 80: 8080, 81: 8081 }, labels });
  const warning =
    'The name site covers site (image shop:1), and also site-80 (image blog:1) and site-81 (image blog:1)';
  for (const args of [
    ['doctor', '-metadata=never'],
    ['doctor', '-cluster'],
  ]) {
    const { code } = await waitUntil(`the warning of ${args.join(' ')}`, async () => {
      const result = await cli(...args);
      return result.text.includes(warning) && result;
    });
    expect(code).toBe(0);
  }
});

test('ps and doctor name the Traefik routers whose containers share the name of their image', async () => {
  for (const [index, router] of ['docs', 'docs', 'status'].entries()) {
    const labels = { [`traefik.http.routers.${router}.rule`]: `Host(\`${router}\`)` };
    engines[index % 2]!.run({ name: `${router}-${index}`, image: 'httpd', ports: { 80: 7000 + index }, labels });
  }
  const warning = 'Traefik routers docs (on client and server) and status (on server) share the name httpd';
  for (const args of [['ps'], ['doctor', '-metadata=never'], ['doctor', '-cluster']]) {
    const { code } = await waitUntil(`the warning of ${args.join(' ')}`, async () => {
      const result = await cli(...args);
      return result.text.includes(warning) && result;
    });
    expect(code).toBe(0);
  }
});

test("doctor names the services of an image whose name is no service's", async () => {
  const labels = { 'com.docker.compose.project': 'crm', 'com.docker.compose.service': 'store' };
  engines[0]!.run({ name: 'crm-store-1', image: 'library/mariadb:11', ports: { 3306: 3306 }, labels });
  const { code } = await waitUntil('the name of the service', async () => {
    const result = await cli('doctor', 'mariadb.service.consul');
    return result.text.includes('containers with such an image are registered as crm-store.') && result;
  });
  expect(code).toBe(1);
});
