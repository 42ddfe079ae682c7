// The rules by which an instance that is stopping or drained leaves DNS while another instance takes its traffic.
import { describe, expect, test } from 'vitest';
import { drainReason } from '../../../../../src/base/model/index.ts';
import type { RegistratorOptions } from '../../../../../src/host/registrator/index.ts';
import type { FakeContainerSpec } from '../../../../helpers/sim/fake-engine.ts';
import { type AgentOnHost, agentOnHost } from '../../../../helpers/components/agent-on-host.ts';

const signals = { SIGHUP: 1, SIGINT: 2, SIGQUIT: 3, SIGKILL: 9, SIGUSR1: 10, SIGTERM: 15, SIGWINCH: 28 };

/** Starts two instances and returns the first one. */
async function twoInstances(options: Partial<RegistratorOptions> = {}, spec: Partial<FakeContainerSpec> = {}) {
  const host = await agentOnHost(options);
  const id = host.run(8001, spec);
  host.run(8002);
  expect(await host.portsAfter()).toEqual([8001, 8002]);
  return { host, id };
}

/** Lets time pass and returns whether the first instance has left DNS. The second one must always stay. */
async function isDrained(host: AgentOnHost, afterMs?: number): Promise<boolean> {
  const ports = await host.portsAfter(afterMs);
  expect(ports).toContain(8002);
  return !ports.includes(8001);
}

describe('a signal', () => {
  test.each<[keyof typeof signals, string, boolean]>([
    ['SIGTERM', '', true],
    ['SIGINT', '', true],
    ['SIGKILL', '', true],
    ['SIGQUIT', '', false],
    ['SIGHUP', '', false],
    ['SIGUSR1', '', false],
    ['SIGQUIT', 'SIGQUIT', true],
    ['SIGWINCH', '28', true],
    ['SIGTERM', 'SIGWINCH', true],
    ['SIGHUP', 'SIGWINCH', false],
  ])('%s to a container with the STOPSIGNAL "%s" drains it: %s', async (signal, stopSignal, drains) => {
    const { host, id } = await twoInstances({}, { stopSignal });
    host.engine.kill(id, signals[signal]);
    expect(await isDrained(host)).toBe(drains);
  });

  test.each<[RegistratorOptions['onStop'], string | undefined, boolean]>([
    ['critical', undefined, true],
    ['deregister', undefined, true],
    ['none', undefined, false],
    ['none', 'true', true],
    ['critical', 'true', true],
    ['critical', 'false', false],
    ['deregister', 'false', false],
  ])('with -on-stop=%s and SERVICE_DRAIN_ON_STOP=%s drains the container: %s', async (onStop, label, drains) => {
    const labels = label === undefined ? {} : { SERVICE_DRAIN_ON_STOP: label };
    const { host, id } = await twoInstances({ onStop }, { labels });
    host.engine.kill(id, signals.SIGTERM);
    expect(await isDrained(host)).toBe(drains);
  });

  test.each([
    ['critical', 2],
    ['deregister', 1],
  ] as const)(
    'with -on-stop=%s and SERVICE_DRAIN_ON_STOP=true leaves %i services registered',
    async (onStop, count) => {
      const { host, id } = await twoInstances({ onStop }, { labels: { SERVICE_DRAIN_ON_STOP: 'true' } });
      host.engine.kill(id, signals.SIGTERM);
      await host.portsAfter();
      expect(host.state.services.size).toBe(count);
    },
  );

  test('still drains the container after a later signal and after a restart of the registrator', async () => {
    const { host, id } = await twoInstances();
    host.engine.kill(id, signals.SIGTERM);
    host.engine.kill(id, signals.SIGHUP);
    expect(await isDrained(host, 1000)).toBe(true);
    await host.restartRegistrator();
    expect(await isDrained(host)).toBe(true);
  });

  test('that reaches both instances at once leaves one of them in DNS', async () => {
    const host = await agentOnHost();
    const ids = [host.run(8001), host.run(8002)];
    expect(await host.portsAfter()).toEqual([8001, 8002]);
    for (const id of ids) host.engine.kill(id, signals.SIGTERM);
    expect(await host.portsAfter()).not.toEqual([]);
  });

  test('does not drain the next run of the container', async () => {
    const { host, id } = await twoInstances();
    host.engine.kill(id, signals.SIGTERM);
    expect(await isDrained(host)).toBe(true);
    host.engine.restart(id);
    expect(await isDrained(host)).toBe(false);
  });

  test('that the container ignores drains it until a minute after its stop timeout', async () => {
    const { host, id } = await twoInstances();
    host.engine.kill(id, signals.SIGTERM);
    expect(await isDrained(host, 69_000)).toBe(true);
    expect(await isDrained(host, 3000)).toBe(false);
  });

  test('does not drain the container while the other instance is unhealthy', async () => {
    const host = await agentOnHost();
    const [id, other] = [host.run(8001), host.run(8002, { healthcheck: { Test: ['CMD', 'true'] } })];
    expect(await host.portsAfter()).toEqual([8001]);
    host.engine.kill(id, signals.SIGTERM);
    expect(await host.portsAfter()).toEqual([8001]);
    host.engine.setHealth(other, 'healthy');
    expect(await host.portsAfter(2000)).toEqual([8002]);
  });
});

describe('"portolan drain"', () => {
  async function drained(reasonAt = (nowMs: number): string => drainReason(nowMs, 'a note: with a colon')) {
    const { host, id } = await twoInstances();
    await host.registry.setServiceMaintenance('web-8001', true, reasonAt(host.clock.wallMs()), '');
    expect(await isDrained(host)).toBe(true);
    return { host, id };
  }

  test('lasts through a resync and a restart of the registrator while the container keeps running', async () => {
    const { host } = await drained();
    host.registrator.reconcile();
    expect(await isDrained(host)).toBe(true);
    await host.restartRegistrator();
    expect(await isDrained(host)).toBe(true);
  });

  test('ends if the container was restarted while no registrator was running', async () => {
    const { host, id } = await drained();
    await host.restartRegistrator(() => host.engine.restart(id));
    expect(await isDrained(host)).toBe(false);
  });

  test.each(['before', 'after'])('outlasts a maintenance mode that began %s it', async (when) => {
    const { host } = await twoInstances();
    const reasons = ['disk', drainReason(host.clock.wallMs())];
    for (const reason of when === 'before' ? reasons : reasons.toReversed())
      await host.registry.setServiceMaintenance('web-8001', true, reason, '');
    await host.registry.setServiceMaintenance('web-8001', false, '', '');
    expect(await isDrained(host)).toBe(true);
    expect(host.state.checkRecords.get('_service_maintenance:web-8001')?.Notes).toBe(reasons[1]);
  });

  test('ends at a restart of the container, without the maintenance mode beside it', async () => {
    const { host, id } = await drained();
    await host.registry.setServiceMaintenance('web-8001', true, 'disk', '');
    await host.restartRegistrator(() => host.engine.restart(id));
    expect(await isDrained(host)).toBe(true);
    expect(host.state.checkRecords.get('_service_maintenance:web-8001')?.Notes).toBe('disk');
  });

  test('differs from other maintenance, which a restart of the container does not end', async () => {
    const { host, id } = await drained((nowMs) => drainReason(nowMs).replace('Drained', 'Planned'));
    await host.restartRegistrator(() => host.engine.restart(id));
    expect(await isDrained(host)).toBe(true);
  });
});
