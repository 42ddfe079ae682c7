import { describe, expect, test } from 'vitest';
import { type ContainerSpec, map } from '../../../../../helpers/components/registrator.ts';

const publish = { '80/tcp': ['8080'] };
const warningsOf = (command: string) => map({ publish, labels: { SERVICE_CHECK_DOCKER: command } }).warnings;

test.each(['probe || exit 1', 'probe || exit 2', 'pgrep -f worker'])('the command %j has no warning', (command) => {
  expect(warningsOf(command)).toEqual([]);
});

describe('a container without a port', () => {
  test.each<[ContainerSpec, string]>([
    [{ labels: { SERVICE_CHECK_DOCKER: 'probe' } }, 'add the label SERVICE_REGISTER=true'],
    [{ env: ['SERVICE_CHECK_1_TTL=30s'] }, 'add the label SERVICE_REGISTER=true'],
    [{ labels: { SERVICE_CHECK_HTTP: '/' } }, 'publish the port that it checks'],
    [{ mode: 'host', labels: { SERVICE_80_CHECK_DOCKER: 'probe' } }, 'add the label SERVICE_PORT=80'],
  ])('with %j gets a warning, but no problem', (spec, advice) => {
    const warnings = [expect.stringContaining(`is not registered; ${advice}`)];
    expect(map(spec)).toMatchObject({ warnings, skipped: [{ meant: true }] });
  });

  test.each<Record<string, string>>([
    { SERVICE_CHECK_DOCKER: 'probe', SERVICE_REGISTER: 'true' },
    { SERVICE_CHECK_DOCKER: 'probe || exit 1', SERVICE_IGNORE: 'yes' },
    { SERVICE_CHECK_TCP: 'false', SERVICE_CHECK_INTERVAL: '5s' },
  ])('with %j has no warning', (labels) => {
    expect(map({ labels }).warnings).toEqual([]);
  });
});
