// Tests which targets of a TCP check from a file or the API count as a container's published port.
import { expect, test } from 'vitest';
import { publisherLookup } from '../../../src/agent/assembly/port-publishers.ts';
import { publishesPort } from '../../../src/host/registrator/engine/port-publishers.ts';
import { VirtualClock } from '../../helpers/sim/virtual-clock.ts';

interface Situation {
  readonly boundTo?: string;
  readonly remoteAddress?: string;
  /** The time until the registrator knows the container, in ms. */
  readonly scanMs?: number;
}

async function isPublished(host: string, { boundTo = '0.0.0.0', remoteAddress, scanMs = 0 }: Situation) {
  const clock = new VirtualClock();
  const scanned = new Promise<void>((resolve) => clock.after(scanMs, resolve));
  let isKnown = scanMs === 0;
  void scanned.then(() => (isKnown = true));
  const Ports = { '80/tcp': [{ HostIp: boundTo, HostPort: '8080' }] };
  const inspect = { Id: 'web', State: { Running: true }, NetworkSettings: { Ports } };
  const registrator = {
    engineIdentity: () => ({ remoteAddress }),
    findPublisher: (address: string, port: number) =>
      isKnown && publishesPort(inspect, address, port) ? inspect : undefined,
  };
  const facts = { ecsTask: {}, ecsFile: {}, container: { inContainer: false } };
  const addresses = { facts, nodeAddress: '10.0.0.1', hostAddress: { current: { ipv4: '10.0.0.2' } } };
  const config = { registrator: { ip: '10.0.0.3' } };
  const context = { addresses, config, clock, host: { registrations: { attempted: scanned } } };
  const found = publisherLookup(context as never, () => [registrator as never])({ protocol: 'tcp', host, port: 8080 });
  await clock.advance(10_000);
  return (await found)?.container === 'web';
}

test.each<[string, Situation, boolean]>([
  ['localhost', {}, true],
  ['', { boundTo: '127.0.0.1' }, true],
  ['10.0.0.1', {}, true],
  ['10.0.0.2', { boundTo: '' }, true],
  ['10.0.0.3', {}, true],
  ['::1', { boundTo: '::' }, true],
  ['::1', {}, false],
  ['10.0.0.1', { boundTo: '127.0.0.1' }, false],
  ['10.0.0.9', {}, false],
  ['db.example', {}, false],
  ['localhost', { remoteAddress: '10.0.0.9' }, false],
  ['10.0.0.9', { remoteAddress: '10.0.0.9' }, true],
  ['localhost', { scanMs: 1_900 }, true],
  ['localhost', { scanMs: 2_100 }, false],
])('whether the host %j with %j leads to the container is %s', async (host, situation, expected) => {
  expect(await isPublished(host, situation)).toBe(expected);
});
