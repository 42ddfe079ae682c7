// Tests how the lists of services and nodes show instances that wait for their ports.
import { expect, test } from 'vitest';
import { type HealthCheck, portWaitCheckId, portWaitNames } from '../../../src/base/model/index.ts';
import { failingChecks, nodeRows, serviceRows } from '../../../src/views/index.ts';

const output = 'nothing in the container listens on port 81';

function failingWith(state: keyof typeof portWaitNames, hasCommand: boolean) {
  const common = { Node: 'a', ServiceID: 'id', ServiceName: 'web', Status: 'critical', Notes: '' };
  return failingChecks([
    ...(hasCommand
      ? [{ ...common, CheckID: 'service:id', Name: 'command', Type: 'docker', Output: '', hasResult: false }]
      : []),
    { ...common, CheckID: portWaitCheckId('id'), Name: portWaitNames[state], Type: 'ttl', Output: output },
  ] as HealthCheck[]);
}

test.each([
  ['unused', 'unused', '1 instance, none failing'],
  ['starting', 'starting', '1 of 1 instance starting'],
  ['failing', 'unavailable', '1 of 1 instance critical'],
] as const)('the only instance has a port that is %s', (state, label, ofNode) => {
  const failing = failingWith(state, state !== 'unused');
  const counts = { Instances: 1, Critical: 1, Warning: 0 };
  const service = { ...counts, Name: 'web', Nodes: 1, Tags: [], Unchecked: 0 };
  expect(serviceRows([service], failing)).toMatchObject([{ label, line: `a: ${output}` }]);
  const nodes = [{ ...counts, Node: 'a', Address: '', Services: ['web'], ServiceCount: 1 }];
  expect(nodeRows({ nodes, members: undefined, failing, leader: '' })[0]!.serviceHealth.label).toBe(ofNode);
});

test('an instance with an unused port is starting until its command has run', () => {
  expect(failingWith('unused', true).instances).toMatchObject([{ label: 'starting', isStarting: true }]);
});
