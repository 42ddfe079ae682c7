// Tests the built agent with two mock engines: service IDs, Docker checks, outages and renamed containers.
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { HealthCheck, NodeService } from '../../../src/base/model/index.ts';
import { hostAddress, registratorConfig } from '../../helpers/agents/container-host.ts';
import { untilSaved } from '../../helpers/agents/saved-files.ts';
import { TestAgent } from '../../helpers/agents/test-agent.ts';
import { MockEngine } from '../../helpers/mocks/mock-engine.ts';
import { waitUntil } from '../../helpers/wait.ts';

let first: MockEngine;
let second: MockEngine;
let agent: TestAgent;

beforeAll(async () => {
  [first, second] = await Promise.all([MockEngine.start(), MockEngine.start()]);
  second.id = 'second-engine';
  const registrator = { ...registratorConfig, docker_hosts: [first.host, second.host] };
  agent = await TestAgent.start({ config: { registrator } });
});

afterAll(async () => {
  await agent?.close();
  await Promise.all([first?.close(), second?.close()]);
});

const execCheck = { SERVICE_CHECK_EXEC: '/bin/true', SERVICE_CHECK_INTERVAL: '1s' };

async function checks(): Promise<Record<string, HealthCheck>> {
  return (await agent.get('/v1/agent/checks')).json as Record<string, HealthCheck>;
}

/** Returns the IDs of the services of the given containers, in the same order. */
async function idsOf(...containers: readonly string[]): Promise<(string | undefined)[]> {
  const services = Object.values((await agent.get('/v1/agent/services')).json as Record<string, NodeService>);
  return containers.map((id) => services.find(({ Meta }) => Meta?.['portolan-container'] === id)?.ID);
}

const registered = (...containers: readonly string[]): Promise<unknown> =>
  waitUntil('the services', async () => (await idsOf(...containers)).every((id) => id !== undefined));

const waitForCheck = (id: string, matches: (check: HealthCheck) => boolean): Promise<HealthCheck> =>
  waitUntil(
    () => `check ${id}\n${agent.log}`,
    async () => {
      const check = (await checks())[id];
      return check !== undefined && matches(check) && check;
    },
  );

test('containers with the same name get separate service IDs, and the one on the first engine gets the default ID', async () => {
  const early = second.run({ name: 'web', ports: { 80: 8002 } });
  await registered(early);
  expect(await idsOf(early)).toEqual(['host:web:80']);

  const containers = [
    first.run({ name: 'web', ports: { 80: 8001 } }),
    early,
    first.run({ name: 'db', ports: { 80: 8003 } }),
  ];
  await registered(...containers);
  containers.push(second.run({ name: 'db', ports: { 80: 8004 } }));
  await registered(...containers);
  const ids = await idsOf(...containers);
  const qualified = (name: string): unknown => expect.stringMatching(`^host-.*-docker\\.sock:${name}:80$`);
  expect(ids).toEqual(['host:web:80', qualified('web'), 'host:db:80', qualified('db')]);

  for (const [index, id] of ids.entries()) await untilSaved(agent, 'services', `"${id}"`, containers[index]!);
  await agent.stop();
  first.remove('db');
  await agent.start();
  const marker = second.run({ name: 'marker', ports: { 80: 9 } });
  await registered(marker);
  await waitUntil('the removal', async () => (await idsOf(containers[2]!))[0] === undefined);
  expect(await idsOf(...containers)).toEqual(ids.with(2, undefined));
});

test('a Docker check runs on the engine of its container, even while another engine is down', async () => {
  await first.stop();
  second.run({ name: 'far', ports: { 80: 8005 }, labels: execCheck });
  await waitForCheck('service:host:far:80', ({ Status }) => Status === 'passing');
  await first.listen();
});

test('during an engine outage, checks keep their status and a problem is reported until the engine is reachable again', async () => {
  second.run({ name: 'app', image: 'app', ports: { 80: 8006 }, labels: { ...execCheck, SERVICE_NAME: 'checked' } });
  const id = 'service:host:app:80';
  await waitForCheck(id, ({ Status }) => Status === 'passing');
  await second.stop();
  const isHeld = ({ Output, Status }: HealthCheck): boolean =>
    Output.includes('keeps its last status') || Status !== 'passing';
  expect(await waitForCheck(id, isHeld)).toMatchObject({ Status: 'passing' });

  await untilSaved(agent, 'services', '"host:app:80"');
  await untilSaved(agent, 'checks', `"${id}"`);
  await untilSaved(agent, 'checks/state', `"${id}"`, '"passing"');
  await agent.stop();
  // The log is cleared, because the previous run may have reported the same problem.
  agent.log = '';
  await agent.start();
  await waitUntil('the problem', () => agent.log.includes(`code=docker_unreachable subject=${second.host}`));
  expect((await checks())[id]).toMatchObject({ Status: 'passing' });
  expect((await agent.dns('checked.service.consul', 'A')).answers).toMatchObject([{ data: hostAddress }]);

  second.execExitCode = 2;
  await second.listen();
  await waitForCheck(id, ({ Status }) => Status === 'critical');
  await waitUntil('the end of the problem', () => agent.log.includes('Problem resolved: Docker daemon is unreachable'));
});

test('a renamed container keeps its maintenance mode, its TTL status and checks from the API', async () => {
  await registered(first.run({ name: 'old', ports: { 80: 8007 }, labels: { SERVICE_CHECK_TTL: '10m' } }));
  await agent.put('/v1/agent/check/pass/service:host:old:80');
  await agent.put('/v1/agent/service/maintenance/host:old:80?enable=true&reason=upgrade');
  await agent.put('/v1/agent/check/register', { ID: 'extra', Name: 'x', ServiceID: 'host:old:80', TTL: '10m' });
  await agent.put('/v1/agent/check/warn/extra');

  first.rename('old', 'new');
  await waitUntil('the removal', async () => (await agent.get('/v1/agent/service/host:old:80')).status === 404);
  const expected = {
    'service:host:new:80': { Status: 'passing' },
    '_service_maintenance:host:new:80': { Status: 'critical', Notes: 'upgrade' },
    extra: { Status: 'warning', ServiceID: 'host:new:80' },
  };
  expect(await checks()).toMatchObject(expected);
  await untilSaved(agent, 'checks', '_service_maintenance:host:new:80');
  await untilSaved(agent, 'checks', '"extra"', 'host:new:80');
  await agent.restart();
  expect(await checks()).toMatchObject(expected);
});
