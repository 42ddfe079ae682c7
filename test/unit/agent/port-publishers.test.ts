// Tests which targets of a TCP check from a file or the API count as a container's published port.
import { expect, test } from 'vitest';
import { publisherLookup } from '../../../src/agent/assembly/port-publishers.ts';
import { publishesPort } from '../../../src/host/registrator/engine/port-publishers.ts';

interface Situation {
  readonly boundTo?: string;
  readonly remoteAddress?: string;
}

function isPublished(host: string, { boundTo = '0.0.0.0', remoteAddress }: Situation): boolean {
  const Ports = { '80/tcp': [{ HostIp: boundTo, HostPort: '8080' }] };
  const inspect = { Id: 'web', State: { Running: true }, NetworkSettings: { Ports } };
  const registrator = {
    engineIdentity: () => ({ remoteAddress }),
    findPublisher: (address: string, port: number) => (publishesPort(inspect, address, port) ? inspect : undefined),
  };
  const facts = { ecsTask: {}, ecsFile: {}, container: { inContainer: false } };
  const addresses = { facts, nodeAddress: '10.0.0.1', hostAddress: { current: { ipv4: '10.0.0.2' } } };
  const find = publisherLookup({ addresses, config: { registrator: { ip: '10.0.0.3' } } } as never, () => [
    registrator as never,
  ]);
  return find({ protocol: 'tcp', host, port: 8080 })?.container === 'web';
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
])('whether the host %j with %j leads to the container is %s', (host, situation, expected) => {
  expect(isPublished(host, situation)).toBe(expected);
});
