// Checks that the planner of `cluster.sh deploy` accepts the manual's Compose files as they are printed.
import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { derived, exposing } from '../deployment/derived-sample.ts';
import { withPaths } from '../deployment/path-sample.ts';
import { plan } from '../deployment/sample.ts';

interface PrintedService {
  readonly command?: string | readonly string[];
  readonly healthcheck?: { readonly test: string | readonly string[] };
  readonly volumes?: readonly string[];
}

interface PrintedFile {
  readonly name: string;
  readonly 'x-portolan'?: { readonly paths?: object };
  readonly services: Readonly<Record<string, PrintedService>>;
  readonly volumes?: object;
}

/** Returns a page's complete Compose files, with the sample's hosts a, b and c in place of their addresses. */
function filesOf(page: string): PrintedFile[] {
  const text = readFileSync(resolve(import.meta.dirname, '../../..', page), 'utf8')
    .replaceAll('10.0.0.11', 'a')
    .replaceAll('10.0.0.12', 'b')
    .replaceAll('10.0.0.13', 'c');
  if (page.endsWith('.yaml')) return [parse(text, { merge: true }) as PrintedFile];
  return [...text.matchAll(/^```yaml\n(name: [^]*?)^```$/gm)].map(
    ([, code = '']) => parse(code, { merge: true }) as PrintedFile,
  );
}

/** Expands the short forms as `docker compose config` does, and selects the sample's image. */
function resolved({ command, healthcheck, volumes = [], ...others }: PrintedService): object {
  const mounts = volumes
    .map((each) => each.split(':'))
    .map(([source = '', target]) => ({ type: source.startsWith('.') ? 'bind' : 'volume', source, target }));
  return {
    ...others,
    image: 'app:2',
    command: typeof command === 'string' ? command.split(' ') : command,
    healthcheck: typeof healthcheck?.test === 'string' ? { test: ['CMD-SHELL', healthcheck.test] } : healthcheck,
    volumes: mounts,
  };
}

/** Plans the first deployment of a file in strict mode. Git tracks the files in each of its relative paths. */
function planOf(file: PrintedFile): ReturnType<typeof plan> {
  const { name, 'x-portolan': block } = file;
  const services = Object.entries(file.services).map(([key, service]) => [key, resolved(service)]);
  const volumes = Object.keys(file.volumes ?? {}).map((key) => [key, { name: `${name}_${key}` }]);
  const sample = derived({
    services: Object.fromEntries(services),
    topLevel: { name, 'x-portolan': block, volumes: Object.fromEntries(volumes) },
    imageConfig: exposing('80/tcp', '4222/tcp', '5432/tcp', '6379/tcp'),
    sections: { version: '5' },
    strict: true,
  });
  return plan(withPaths(sample, ...Object.keys(block?.paths ?? {}).map(() => 'tracked')));
}

const examples = [
  { page: 'docs/optional/deploy.md', name: 'shop', containers: 5 },
  { page: 'compose/stores/etcd.yaml', name: 'etcd', containers: 3 },
  { page: 'compose/stores/redis-sentinel.yaml', name: 'cache', containers: 5 },
];

test.each(examples)('the planner accepts the project $name of $page', ({ page, name, containers }) => {
  const { refusal, rows } = planOf(filesOf(page).find((each) => each.name === name)!);
  expect(refusal).toBe('');
  expect(rows).toHaveLength(containers);
  expect(new Set(rows.map(([, host]) => host))).toEqual(new Set(['a', 'b', 'c']));
});

test('the planner accepts each example of the deployment rules without a warning', () => {
  const plans = filesOf('docs/optional/deployment-rules.md').map(planOf);
  expect(plans.flatMap(({ refusal, warning }) => [refusal, warning]).filter(Boolean)).toEqual([]);
  const placements = plans.map(({ rows }) => rows.map(([service, host]) => `${service} ${host}`).sort());
  expect(placements).toEqual([['db c', 'web a'], ['api a']]);
});
