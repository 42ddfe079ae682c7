// Asks `doctor NAME` about names whose instances wait for their ports.
import { expect, test } from 'vitest';
import { callMetaKeys, portWaitCheckId, portWaitNames, type PortWaitState } from '../../../../src/base/model/index.ts';
import { diagnose, instance, reported } from './scene.ts';

function waiting(name: string, port: number, state: PortWaitState) {
  const check = {
    CheckID: portWaitCheckId(`h2:${name}-1:${port}`),
    Name: portWaitNames[state],
    Status: 'critical',
    Output: `nothing in the container listens on port ${port}`,
  };
  return instance(name, { port, check });
}

test('a virtual name works beside its unused port', async () => {
  const instances = [instance('web-80'), waiting('web-81', 81, 'unused')];
  for (const { Service } of instances) Object.assign(Service.Meta, { [callMetaKeys.baseName]: 'web' });
  const { hasFailed, output } = await diagnose('web.virtual.consul', { instances });
  expect(hasFailed, output).toBe(false);
  expect(output).not.toContain('81');
});

test.each([
  ['unused', 'port_unused'],
  ['failing', 'check_failing'],
] as const)('a name whose only port is %s gets the cause, the listeners and the remedy', async (state, code) => {
  const scene = { instances: [waiting('web', 80, state)], listens: ['0.0.0.0:3000'] };
  const report = {
    containers: [reported('web-1', { services: [{ id: 'h2:web-1:80', name: 'web', containerPort: '80/tcp' }] })],
  };
  const { hasFailed, findings, output } = await diagnose('web.service.consul', { ...scene, report });
  expect(hasFailed, output).toBe(true);
  expect(findings, output).toMatchObject([
    {
      code,
      cause: expect.stringMatching(/is not in DNS.*listens on 0\.0\.0\.0:3000/),
      remedy: expect.stringContaining('SERVICE_80_CHECK_TCP=false'),
    },
  ]);
});
