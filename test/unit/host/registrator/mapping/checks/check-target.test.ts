// Tests which targets the mapping accepts from the label of `use_ip_from_label`. No check is run.
import { expect, test } from 'vitest';
import { mapContainer, type RegistratorOptions, settingsOf } from '../../../../../../src/host/registrator/index.ts';
import { type ContainerSpec, idOf, inspectOf, optionsOf } from '../../../../../helpers/components/registrator.ts';

const apiPort = 12_375;
type Case = [title: string, address: string, spec: ContainerSpec, options?: Partial<RegistratorOptions>];

function checkOf(address: string, spec: ContainerSpec, options: Partial<RegistratorOptions> = {}) {
  const inspect = inspectOf({ ...spec, labels: { where: address, SERVICE_CHECK_TCP: 'true', ...spec.labels } });
  const engine = { id: 'E', name: 'host', podman: false, apiPort, ownContainerId: idOf('agent') };
  return mapContainer({ inspect }, settingsOf(optionsOf({ useIpFromLabel: 'where', ...options }), engine)).services[0]!
    .definition.checks![0]!;
}

const declared = (port: number): ContainerSpec => ({ labels: { SERVICE_PORT: String(port) } });
const publishedOn = (...bindings: string[]): ContainerSpec => ({ publish: { 80: bindings } });

test.each<Case>([
  ['loopback without a published port', '127.0.0.1', declared(80)],
  ['an abbreviated loopback address', '127.1', declared(80)],
  ['a loopback name', 'LOCALHOST.', declared(80)],
  ["the host's name", 'reghost', declared(80), { hostname: 'RegHost' }],
  ['loopback if the port is published on another address', '127.0.0.1', publishedOn('10.0.0.5:8080')],
  ['loopback in the other IP family', '::1', publishedOn('0.0.0.0:8080')],
  ['loopback if that family has another port', '::1', publishedOn('0.0.0.0:8080', '[::]:8081')],
  [
    'loopback if the port is published for UDP',
    '127.0.0.1',
    { publish: { '53/udp': ['53'] }, labels: { SERVICE_53_CHECK_TCP: 'true' } },
  ],
  ["the host's name in capitals", 'REGHOST', declared(80)],
  ['a link-local address', '169.254.1.1', publishedOn('8080')],
  [
    'a link-local address for UDP if the port is published there for TCP',
    '169.254.1.1',
    { ...publishedOn('169.254.1.1:8080'), labels: { SERVICE_CHECK_TCP: 'false', SERVICE_80_CHECK_UDP: 'true' } },
    { ip: '10.0.0.5' },
  ],
  ['a link-local address from the host network', '169.254.1.1', { mode: 'host', expose: ['80'] }],
  ["Docker's TLS port", '10.0.0.5', declared(2376)],
  ["the port of the agent's engine", '10.0.0.5', declared(apiPort)],
  ['an invalid address', '10.0.0.999', declared(80)],
])('a check may not use %s', (_title, ...args) => {
  expect(checkOf(...args)).toMatchObject({ name: 'Invalid check', status: 'critical' });
});

test.each<Case>([
  ['loopback for a published port', '127.0.0.1', publishedOn('0.0.0.0:8080')],
  ['loopback from the host network', '127.0.0.1', { mode: 'host', expose: ['2375'] }],
  ['loopback if the operator allows it', '127.0.0.1', declared(80), { loopback: true }],
  ["loopback from the agent's network", '127.0.0.1', declared(2375), { ownContainerIds: [idOf('w1')] }],
  ['the link-local address on which the port is published', '169.254.1.1', publishedOn('169.254.1.1:8080')],
  ['another machine', '10.0.0.5', declared(80)],
  ["Docker's port if the container publishes it", '10.99.0.10', publishedOn('0.0.0.0:2375')],
  ["Docker's port at the container's own address", '172.17.0.2', declared(2375)],
  [
    "the service's address if the container has none",
    '10.0.0.5',
    { mode: 'host', expose: ['80'] },
    { checkTarget: 'container' },
  ],
])('a check may use %s', (_title, address, ...args) => {
  expect(checkOf(address, ...args).tcp).toContain(`${address}:`);
});

test('a host name may resolve to loopback only if the port is published there', () => {
  expect(checkOf('web.test', publishedOn('8080')).mayResolveToLoopback).toBe(true);
  expect(checkOf('web.test', declared(80)).mayResolveToLoopback).toBeUndefined();
});
