import { expect, test } from 'vitest';
import { hostItems } from '../../../../src/ui/pages/host/host-items.ts';
import type { HostRow, State } from '../../../../src/views/index.ts';

function row(key: string, state: State): HostRow {
  const [name, project] = [key.split('/')[0]!, key.split('-')[0]!];
  const container = { name, ...(name.includes('-') && { compose: { project, service: name } }) };
  return { key, container, health: { state }, warnings: [] } as never;
}

test("failures come first, and a project's and a container's rows stay together", () => {
  const rows = [
    row('blog-web', 'passing'),
    row('blog-db', 'stopping'),
    row('alone', 'warning'),
    row('shop-api', 'passing'),
    row('shop-web/80', 'passing'),
    row('shop-web/443', 'critical'),
  ];
  const keys = hostItems({
    rows,
    containers: [],
    excluded: [],
    deployed: [],
    failing: [],
    hasFindings: false,
    stopped: [],
    report: { containers: [], exits: [], changes: [] },
  }).map(({ key }) => key);
  expect(keys).toEqual(['shop-web/80', 'shop-web/443', 'shop-api', 'alone', 'blog-db', 'blog-web']);
});
