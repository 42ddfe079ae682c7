// Tests which containers a registrator with `scope = "own-networks"` registers, lists and reports events of.
import { describe, expect, test } from 'vitest';
import type { EngineEvent } from '../../../../../src/base/interfaces/index.ts';
import { silentLogger } from '../../../../helpers/logger.ts';
import { Host } from '../reconcile/simulated-host.ts';

const inProject = (project: string) => ({
  'com.docker.compose.project': project,
  'com.docker.compose.oneoff': 'False',
});

describe.each(['Docker', 'Podman 5'])('with the list of %s', (kind) => {
  function setUp() {
    const host = new Host();
    const { engine } = host;
    // Like Podman 5, the fake engine lists no network modes.
    const list = engine.listContainers.bind(engine);
    if (kind === 'Docker') {
      engine.listContainers = async (...args) =>
        (await list(...args)).map((summary) => {
          const { HostConfig = {}, NetworkSettings = {} } = engine.inspectNow(summary.Id);
          return { ...summary, HostConfig, NetworkSettings };
        });
    }
    const agent = host.run('agent', { networkMode: 'box', labels: inProject('shop') });
    const events: EngineEvent[] = [];
    const boot = async (ownId = agent) => {
      const options = { scope: 'own-networks', ownContainerIds: [ownId] } as const;
      const registrator = host.boot(options, silentLogger, { onEngineEvent: (event) => events.push(event) });
      await host.settle();
      const listed = async (container?: string) => {
        const [{ containers }] = await Promise.all([registrator.explain(container), host.settle()]);
        return containers.map(({ name }) => name);
      };
      return { registrator, listed };
    };
    const eventsOf = (name: string): readonly string[] =>
      events.filter(({ Actor }) => Actor.Attributes['name'] === name).map(({ Action }) => Action);
    return { host, engine, agent, boot, eventsOf };
  }

  test.each(['before', 'after'])('containers that start %s the agent are told apart', async (when) => {
    const { host, engine, boot, eventsOf } = setUp();
    const early = when === 'after' ? await boot() : undefined;
    const web = host.run('web', { networkMode: 'box' });
    host.run('sidecar', { networkMode: `container:${web}`, published: {}, exposed: ['80/tcp'] });
    host.run('backend', { networkMode: 'shop_back', labels: inProject('shop') });
    engine.die(host.run('crashed', { networkMode: 'box' }), 1);
    const foreign = host.run('foreign', { labels: { ...inProject('blog'), SERVICE_NETWORK: 'bridge' } });
    host.run('foreign-sidecar', { networkMode: `container:${foreign}`, published: {}, exposed: ['80/tcp'] });
    host.run('built-by-compose', { labels: { 'com.docker.compose.project': 'shop' } });
    engine.die(host.run('foreign-crashed'), 1);
    const { registrator, listed } = early ?? (await boot());
    await host.settle();

    expect(host.ids).toEqual(['reghost:backend:80', 'reghost:sidecar:80', 'reghost:web:80']);
    expect(await listed()).toEqual(['agent', 'backend', 'crashed', 'sidecar', 'web']);
    expect(registrator.status().containers).toBe(4);
    await expect(listed('foreign')).rejects.toThrow('No such container');
    expect(['foreign', 'foreign-sidecar', 'foreign-crashed'].flatMap(eventsOf)).toEqual([]);
  });

  test('the events of containers that exit at once are reported in order', async () => {
    const { host, engine, boot, eventsOf } = setUp();
    const web = host.run('web', { networkMode: 'box' });
    await boot();
    engine.die(host.run('removed', { networkMode: 'box', autoRemove: true }), 1);
    engine.die(host.run('sidecar', { networkMode: `container:${web}` }), 1);
    await host.settle();
    expect(eventsOf('removed')).toEqual(['start', 'die', 'destroy']);
    expect(eventsOf('sidecar')).toEqual(['start', 'die']);
  });

  test.each(['container', 'agent'])('connecting and disconnecting the %s takes effect at once', async (moved) => {
    const { host, engine, agent, boot } = setUp();
    const other = host.run('other', { networkMode: 'elsewhere' });
    const { listed } = await boot();
    const [id, network] = moved === 'agent' ? [agent, 'elsewhere'] : [other, 'box'];
    engine.connect(id, network);
    await host.settle();
    expect([host.ids, await listed()]).toEqual([['reghost:other:80'], ['agent', 'other']]);
    engine.disconnect(id, network);
    await host.settle();
    expect([host.ids, await listed()]).toEqual([[], ['agent']]);
  });

  test('earlier services stay until the agent knows its networks, and then only those in the scope', async () => {
    const { host, agent, boot } = setUp();
    host.run('web', { networkMode: 'box' });
    host.run('foreign');
    const unlimited = host.boot({ ownContainerIds: [agent] });
    await host.settle();
    await unlimited.stop('leave-services');

    const { registrator } = await boot('0123456789abcdef');
    expect(host.ids).toEqual(['reghost:foreign:80', 'reghost:web:80']);
    expect(registrator.status().engine.lastError).toContain('cannot find its own container');
    await registrator.stop('leave-services');
    await boot();
    expect(host.ids).toEqual(['reghost:web:80']);
  });
});
