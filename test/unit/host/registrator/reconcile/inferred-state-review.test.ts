import { expect, test } from 'vitest';
import { reviewInferredState } from '../../../../../src/host/registrator/reconcile/inferred-state-review.ts';
import { type ContainerSpec, inspectOf, map } from '../../../../helpers/components/registrator.ts';

interface Case extends ContainerSpec {
  /** The registered checks, by the suffix of their ID. Without them, the service is not registered. */
  readonly statuses?: Readonly<Record<string, string>>;
  readonly kind?: 'stop';
  readonly writtenRun?: string;
}

const labels = { SERVICE_CHECK_1_TCP: 'true' };
const statuses = { container: 'critical', 1: 'passing' };

test.each<[string, Case, string | undefined]>([
  ['a passing check ends a restart loop', { labels, statuses }, 'recovered'],
  ['a passing HEALTHCHECK ends a restart loop', { health: 'healthy', statuses }, 'recovered'],
  ['a passing check does not end a stop', { labels, statuses, kind: 'stop' }, undefined],
  ['all checks must pass', { labels, health: 'healthy', statuses: { ...statuses, 1: 'warning' } }, undefined],
  [
    'an initial status is no evidence',
    { labels: { ...labels, SERVICE_CHECK_1_INITIAL_STATUS: 'passing' }, statuses },
    undefined,
  ],
  ['the result of an earlier run is no evidence', { labels, statuses, writtenRun: 'earlier' }, undefined],
  ['the result of an exited container is no evidence', { labels, statuses, running: false }, undefined],
  ['a missing state check clears the state', { statuses: {} }, 'cleared'],
  ['a missing service does not clear it', {}, undefined],
])('%s', async (_title, { statuses, kind, writtenRun, ...spec }, expected) => {
  const inspect = inspectOf(spec);
  const { services } = map({ ...spec, publish: { 80: ['8080'] } }, {}, { note: 'inferred' });
  const state = {
    inspect,
    inferred: { kind: kind ?? 'restart loop', services },
    writtenRun: writtenRun ?? inspect.State?.StartedAt,
  } as const;
  const result = await reviewInferredState(state, async (id) => {
    if (statuses === undefined) return undefined;
    const checks = new Map(
      Object.entries(statuses).map(([suffix, status]) => [`service:${id}:${suffix}`, { status, output: '', type: '' }]),
    );
    return { id, name: 'web', address: '', port: 80, tags: [], meta: {}, checks };
  });
  expect(result).toBe(expected);
});
