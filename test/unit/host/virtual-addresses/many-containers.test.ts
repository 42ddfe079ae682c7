// Tests that the work for the host's part of the table depends on what has changed, not on the number of containers.
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import type { ContainerPort } from '../../../../src/base/interfaces/index.ts';
import { containerMeta, ownAddress, SimulatedHost } from './simulated-host.ts';

const count = 100;
const services = Array.from({ length: count }, (_, at) => ({ Service: `app${at}`, Meta: containerMeta(`c${at}`, 80) }));
const ports = services.map(({ Service }, at): ContainerPort => ({
  serviceId: Service,
  address: `172.17.0.${at + 2}`,
  port: 80,
  hardwareAddress: `aa:00:00:00:00:${(at + 16).toString(16)}`,
  run: `run${at}`,
  engine: 'docker',
  firewall: 'iptables',
  clusterPort: 56_000 + at,
  publishedOn: ownAddress,
}));
let host: SimulatedHost;

beforeEach(async () => {
  host = await SimulatedHost.start();
  await host.setLocal(services, ports);
});
afterEach(() => host.virtual.stop());

/** Each derivation of the host's part of the table ends with a report about its ports. */
function countDerivations(): () => number {
  const clear = vi.spyOn(host.problems, 'clear');
  return () => clear.mock.calls.filter(([, subject]) => subject === 'userland-proxy').length;
}

test('an idle agent does not derive the table again', async () => {
  await host.clock.advance(30_000);
  const derivations = countDerivations();
  await host.clock.advance(60_000);
  expect([derivations(), host.kernel.keys('cluster_ports').length]).toEqual([0, count]);
});

test('after a restart, confirming the containers one by one derives and writes nothing', async () => {
  await host.setLocal(services, undefined);
  await host.restart();
  const [derivations, batches] = [countDerivations(), host.kernel.batches.length];
  for (const port of ports) {
    host.model.registrations.setPorts(port.run, [{ ...port }]);
    host.model.registrations.confirm([port.serviceId]);
    await host.clock.advance(1);
  }
  expect([derivations(), host.kernel.batches.length, host.model.snapshot.restoredPorts.size]).toEqual([0, batches, 0]);
});

test("a change of one container's port updates only its own name", async () => {
  for (const { Service } of services.slice(0, 5)) await host.lookUp(Service);
  host.ownReads.length = 0;
  host.model.registrations.setPorts('all containers', ports.slice(1));
  await host.settle();
  expect(new Set(host.ownReads)).toEqual(new Set(['app0']));
});
