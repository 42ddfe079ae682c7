// Checks that the terms that users search for lead to the right page, both from the index and in a full-text search.
import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { expect, test } from 'vitest';

const docs = resolve(import.meta.dirname, '../../../docs');

const termsByPage: Readonly<Record<string, readonly string[]>> = {
  '../README.md': ['quick start'],
  'installation.md': ['optional', 'uninstall'],
  'concepts.md': ['deregister', 'stale', 'glossary'],
  'guides/cluster.md': ['high availability', 'quorum'],
  'guides/containers.md': ['health check', 'unhealthy'],
  'guides/reverse-proxy.md': ['Traefik', 'HAProxy'],
  'guides/security.md': ['authentication', 'mTLS', 'permission'],
  'guides/web-ui.md': ['CORS'],
  'operations/backup.md': ['disaster recovery'],
  'operations/runbook.md': ['management token'],
  'operations/monitoring.md': ['monitoring', 'log rotation'],
  'operations/sizing.md': ['CPU'],
  'operations/troubleshooting.md': ['troubleshooting'],
  'operations/upgrade.md': ['rolling', 'rollback'],
  'reference/benchmarks.md': ['benchmark', 'performance', 'throughput', 'latency', 'percentile'],
  'reference/caching.md': ['cache', 'response'],
  'reference/compatibility.md': ['limitation', 'Podman', 'Kubernetes'],
  'reference/configuration.md': ['deprecated'],
  'reference/environment.md': ['environment variable'],
  'reference/limits.md': ['rate limit', 'timeout'],
  'reference/ports.md': ['firewall'],
};

/** Returns the text that a reader sees, in lower case and without code or link targets. */
const proseOf = (markdown: string): string =>
  markdown
    .replaceAll(/```[^]*?```|`[^`]*`|<!--.*?-->|\]\([^)]*\)/g, '')
    .replaceAll(/\s+/g, ' ')
    .toLowerCase();

const indexRows = readFileSync(join(docs, 'README.md'), 'utf8').split('\n');
const cases = Object.entries(termsByPage).flatMap(([page, terms]) => terms.map((term) => ({ page, term })));

test.each(cases)('a search for $term finds $page and its row in the index', ({ page, term }) => {
  const row = indexRows.find((line) => line.includes(`](${page}`)) ?? '';
  expect(proseOf(row)).toContain(term.toLowerCase());
  expect(proseOf(readFileSync(join(docs, page), 'utf8'))).toContain(term.toLowerCase());
});
