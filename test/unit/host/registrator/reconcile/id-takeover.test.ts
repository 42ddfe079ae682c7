// Tests that a container which waits for another one's service ID reports a conflict only if the other one keeps the ID.
import { expect, test } from 'vitest';
import { EngineError } from '../../../../../src/base/interfaces/index.ts';
import { ownershipOf } from '../../../../../src/host/registrator/index.ts';
import { recordingLogger } from '../../../../helpers/logger.ts';
import { type Host, host } from './simulated-host.ts';

const web = 'reghost:web:80';
const ownerOf = (h: Host, id: string) => ownershipOf(h.backend.services.get(id)!)?.container;

/** Starts a new registrator that is slow to inspect one container, which decides the order of the steps. */
async function restart(h: Host, slowContainer: string) {
  const inspect = h.engine.inspectContainer.bind(h.engine);
  h.engine.inspectContainer = async (id, ...rest) => {
    if (id === slowContainer) await new Promise<void>((resolve) => h.clock.after(10, resolve));
    return await inspect(id, ...rest);
  };
  h.backend.latency = () => 50;
  const { logger, lines } = recordingLogger();
  const registrator = h.boot({}, logger);
  await h.settle(2_000);
  const problems = () => registrator.status().problems.map(({ text }) => text);
  return { registrator, lines, warnings: lines.filter((line) => line.startsWith('WARN')), problems };
}

async function recreateWhileStopped(ports: number[]) {
  const published = Object.fromEntries(ports.map((port) => [`${port}/tcp`, [{ HostIp: '', HostPort: `${port}` }]]));
  const h = await host();
  const old = h.run('web', { published });
  await h.settle();
  await h.registrator.stop('leave-services');
  h.engine.stop(old);
  h.engine.remove(old);
  return { h, recreated: h.run('web', { published }) };
}

test.each([[[80]], [[80, 81, 82]]])(
  'a recreated container gets the IDs of the ports %j without a warning',
  async (ports) => {
    const { h, recreated } = await recreateWhileStopped(ports);
    const { warnings } = await restart(h, recreated);
    expect(h.ids.map((id) => ownerOf(h, id))).toEqual(ports.map(() => recreated));
    expect(warnings).toEqual([]);
  },
);

test('a recreated container reports the conflict as long as the old service cannot be removed', async () => {
  const { h, recreated } = await recreateWhileStopped([80]);
  const refusal = Object.assign(new Error('Permission denied'), { statusCode: 403 });
  h.backend.deregister = () => new Promise((_, reject) => h.clock.after(50, () => reject(refusal)));
  const { problems } = await restart(h, recreated);
  for (let round = 0; round < 20; round++) {
    expect(problems()).toContainEqual(expect.stringContaining(`service ID ${web} is already used`));
    await h.settle(10_000);
  }
});

test.each([0, 1])(
  'two containers swap their names without a warning, if container %i is inspected last',
  async (last) => {
    const h = await host();
    const containers = [h.run('web'), h.run('spare')] as const;
    await h.settle();
    await h.registrator.stop('leave-services');
    h.engine.rename(containers[0], 'between');
    h.engine.rename(containers[1], 'web');
    h.engine.rename(containers[0], 'spare');
    const { warnings } = await restart(h, containers[last]!);
    expect([ownerOf(h, 'reghost:spare:80'), ownerOf(h, web)]).toEqual(containers);
    expect(warnings).toEqual([]);
  },
);

test.each([0, 1])(
  'a shared SERVICE_ID is reported after a restart, if container %i is inspected last',
  async (last) => {
    const h = await host();
    const labels = { SERVICE_ID: 'one' };
    const first = h.run('a', { labels });
    await h.settle();
    const containers = [first, h.run('b', { labels })];
    await h.settle();
    await h.registrator.stop('leave-services');
    const { warnings, problems } = await restart(h, containers[last]!);
    expect(ownerOf(h, 'one')).toBe(first);
    expect(warnings).toEqual([expect.stringContaining('is already used by container a;')]);
    expect(problems()).toEqual([expect.stringContaining('is already used by container a;')]);
  },
);

test('the conflict with an old service that cannot be removed is logged once', async () => {
  const { h, recreated } = await recreateWhileStopped([80]);
  const refusal = Object.assign(new Error('Permission denied'), { statusCode: 403 });
  h.backend.deregister = () => new Promise((_, reject) => h.clock.after(50, () => reject(refusal)));
  const { registrator, lines } = await restart(h, recreated);
  registrator.reconcile();
  await h.settle(500);
  expect(lines.filter((line) => line.includes('is already used'))).toHaveLength(1);
});

test('a shared SERVICE_ID is reported after a restart although Docker does not describe its holder', async () => {
  const h = await host();
  const labels = { SERVICE_ID: 'one' };
  const first = h.run('a', { labels });
  await h.settle();
  await h.registrator.stop('leave-services');
  h.run('b', { labels });
  const inspect = h.engine.inspectContainer.bind(h.engine);
  h.engine.inspectContainer = (id, signal) =>
    id === first ? Promise.reject(new EngineError('simulated failure', 500)) : inspect(id, signal);
  const { problems } = await restart(h, first);
  expect(problems()).toContainEqual(expect.stringContaining('is already used by container 000000000001;'));
});

test("after a restart, a crashed container reports that an exited one's kept service has its ID", async () => {
  const options = { deregister: { kind: 'keep-critical', keepMs: 30_000 } } as const;
  const h = await host(options);
  const labels = { SERVICE_ID: 'one' };
  const first = h.run('a', { labels });
  await h.settle();
  h.engine.die(first, 1);
  await h.settle();
  await h.registrator.stop('leave-services');
  const registrator = h.boot(options);
  await h.settle();
  h.engine.silently(() => h.run('b', { labels }));
  h.engine.dieRestarting('b', 1);
  await h.settle();
  expect(registrator.status().problems).toMatchObject([
    { container: 'b', text: expect.stringContaining('is already used by container a;') },
  ]);
});
