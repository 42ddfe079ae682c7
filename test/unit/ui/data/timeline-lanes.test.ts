import { expect, test } from 'vitest';
import type { TimelineEvent } from '../../../../src/model/index.ts';
import { lanesOf } from '../../../../src/ui/data/timeline-lanes.ts';

const registered = (container: string, service: string, index: number): TimelineEvent => ({
  index,
  at: index,
  kind: 'registered',
  container,
  service,
  serviceId: `host:${container || service}:80`,
});

test('timeline lanes of services with the same name are labelled with their container names', () => {
  const events = [registered('shop', 'nginx', 1), registered('docs', 'nginx', 2), registered('db-1', 'db', 3)];
  expect(lanesOf(events, []).map(({ label }) => label)).toEqual(['shop', 'docs', 'db']);
  const byHand = lanesOf([...events, registered('', 'nginx', 4)], []);
  expect(byHand.map(({ label }) => label)).toEqual(['shop', 'docs', 'db', 'host:nginx:80']);
});
