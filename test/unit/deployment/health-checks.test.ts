import { expect, test } from 'vitest';
import { onHostsAsString, exposing, planDerived } from './derived-sample.ts';
import { onHosts, plan } from './sample.ts';

const labels = { SERVICE_CHECK_DOCKER: 'probe' };

test.each([false, true])('a command that exits with 1 gets no warning (strict: %s)', (strict) => {
  const web = {
    ...onHostsAsString('a, b'),
    expose: ['80'],
    environment: { SERVICE_80_CHECK_DOCKER: 'probe || exit 1' },
  };
  expect(planDerived({ services: { web }, strict })).toMatchObject({
    refusal: '',
    warning: '',
  });
});

test.each([
  [{ labels }, 'add the label SERVICE_REGISTER=true'],
  [{ labels: { SERVICE_80_CHECK_HTTP: '/' } }, 'add "expose: [80]"'],
  [{ labels: { SERVICE_80_CHECK_HTTP: '/' }, network_mode: 'host' }, 'add the label SERVICE_PORT=80'],
])('the service %j gets a warning that it is not registered', (worker, advice) => {
  expect(planDerived({ services: { worker }, strict: true })).toMatchObject({
    refusal: '',
    warning: expect.stringContaining(`is not registered; ${advice}`),
  });
});

test("an image's port registers a service only in a file with x-portolan", () => {
  const sample = { services: { web: { ...onHosts('a'), labels } }, imageConfig: exposing('80/tcp') };
  expect(planDerived(sample).warning).toBe('');
  expect(plan(sample).warning).toContain('is not registered');
});

test.each(['SERVICE_REGISTER', 'SERVICE_IGNORE'])('a worker with %s has no warning', (name) => {
  expect(planDerived({ services: { worker: { labels: { ...labels, [name]: 'true' } } } }).warning).toBe('');
});
