// Tests that the services of containers that have ended are not healthy in the catalog, across restarts of the agent.
import { afterEach, describe, expect, test } from 'vitest';
import { routedByFabio } from '../helpers/fabio-rule.ts';
import { RestartingHost } from './support/restarting-host.ts';

const settleMs = 3_000;

class Host extends RestartingHost {
  run(name: string, port: number | '', hasCheck: boolean, labels: Record<string, string> = {}): string {
    const id = this.engine.run({
      name,
      published: { '80/tcp': [{ HostIp: '', HostPort: String(port) }] },
      labels: { SERVICE_NAME: name, ...labels },
      ...(hasCheck && { healthcheck: { Test: ['CMD', 'true'] } }),
    });
    if (hasCheck) this.engine.setHealth(id, 'healthy');
    return id;
  }

  async healthyNames(): Promise<string[]> {
    await this.clock.advance(settleMs);
    return [...this.healthy.keys()].sort();
  }

  async restartAgent(meanwhile: () => void = () => undefined): Promise<void> {
    await this.stopAgent();
    meanwhile();
    await this.startAgent();
  }
}

let host: Host;
afterEach(() => host.stopAgent());

describe('a new boot ID while Docker is down', () => {
  /** The containers start after the first comparison, so that no later one has saved the evidence. */
  async function startHost(sharesKernel: boolean): Promise<void> {
    host = Object.assign(new Host(1), { sharesKernel, machine: { bootId: 'first', machineDigest: 'a' } });
    await host.startAgent();
    await host.clock.advance(settleMs);
    host.run('checked', 8001, true);
    host.run('plain', 8002, false);
    expect(await host.healthyNames()).toEqual(['checked', 'plain']);
  }

  const boot = (bootId: string, machineDigest = 'a'): Promise<void> =>
    host.restartAgent(() => {
      host.engine.down();
      host.machine = { bootId, machineDigest };
    });

  test('withholds all services of a daemon on the same kernel until Docker has confirmed them', async () => {
    await startHost(true);
    await boot('second');
    expect(await host.healthyNames()).toEqual([]);
    await host.restartAgent();
    expect(await host.healthyNames()).toEqual([]);
    host.engine.up();
    await host.clock.advance(30_000);
    expect(await host.healthyNames()).toEqual(['checked', 'plain']);
  });

  test('gives Fabio no route to a service with a restored passing check until then', async () => {
    const routed = (): string[] => routedByFabio(host.store.nodeChecks('host').result);
    await startHost(true);
    const before = routed();
    await boot('second');
    await host.clock.advance(settleMs);
    expect([before.length, routed()]).toEqual([1, []]);
    host.engine.up();
    await host.clock.advance(30_000);
    expect(routed()).toEqual(before);
  });

  test.each([
    ['the daemon is not known to share the kernel', false, 'second', 'a'],
    ['the data directory has moved to another machine', true, 'second', 'b'],
    ['the boot ID is the same after all', true, 'first', 'a'],
  ])('changes nothing if %s', async (_title, sharesKernel, bootId, machineDigest) => {
    await startHost(sharesKernel);
    await boot(bootId, machineDigest);
    expect(await host.healthyNames()).toEqual(['checked', 'plain']);
  });

  test("changes nothing if the agent runs in one of the daemon's containers, and only its socket proxy is down", async () => {
    host = Object.assign(new Host(1), { sharesKernel: true, machine: { bootId: 'first', machineDigest: 'a' } });
    host.options = { ownContainerIds: [host.engine.run({ name: 'agent' })] };
    host.run('checked', 8001, true);
    host.run('plain', 8002, false);
    await host.startAgent();
    expect(await host.healthyNames()).toEqual(['checked', 'plain']);
    await boot('second');
    expect(await host.healthyNames()).toEqual(['checked', 'plain']);
  });

  test('changes nothing if the evidence is from an earlier boot', async () => {
    await startHost(true);
    await host.restartAgent(() => Object.assign(host, { sharesKernel: false, machine: { bootId: 'second' } }));
    await host.clock.advance(settleMs);
    await boot('third');
    expect(await host.healthyNames()).toEqual(['checked', 'plain']);
  });
});

describe.each(['on-success', 'never'] as const)('with deregister = %s', (kind) => {
  const all = ['checked', 'checked-alias', 'plain', 'plain-alias'];

  test.each(['while the agent runs', 'while the agent is stopped'])(
    'a container that fails %s has critical services if they have a check, until it starts again',
    async (when) => {
      host = Object.assign(new Host(1), { options: { deregister: { kind } } });
      const checked = host.run('checked', '', true, { SERVICE_ALIAS: 'checked-alias' });
      const plain = host.run('plain', 8002, false, { SERVICE_ALIAS: 'plain-alias' });
      await host.startAgent();
      expect(await host.healthyNames()).toEqual(all);

      const fail = (): void => [checked, plain].forEach((id) => host.engine.die(id, 3));
      if (when === 'while the agent runs') fail();
      else await host.restartAgent(fail);
      expect(await host.healthyNames()).toEqual(['plain', 'plain-alias']);
      await host.restartAgent();
      expect(await host.healthyNames()).toEqual(['plain', 'plain-alias']);
      expect(host.store.nodeServiceList('host').result?.list).toHaveLength(all.length);

      host.engine.start(checked);
      host.engine.setHealth(checked, 'healthy');
      expect(await host.healthyNames()).toEqual(all);
      await host.restartAgent();
      expect(await host.healthyNames()).toEqual(all);
    },
  );
});

test('a restored HEALTHCHECK is unverified in the catalog until Docker returns', async () => {
  host = new Host(1);
  host.run('checked', 8001, true);
  await host.startAgent();
  const caveats = async () => {
    expect(await host.healthyNames()).toEqual(['checked']);
    return host.store.nodeChecks('host').result.flatMap(({ Output }) => /unverified/.exec(Output) ?? []);
  };
  expect(await caveats()).toEqual([]);
  await host.restartAgent(() => host.engine.down());
  expect(await caveats()).toEqual(['unverified']);
  host.engine.up();
  await host.clock.advance(30_000);
  expect(await caveats()).toEqual([]);
});
