/** Captures the replicated state of the server in a form that can be compared. */
import { recordsOfArchive } from '../../helpers/snapshot-records.ts';
import type { Client } from './client.ts';
import { excerpt } from '../../helpers/fuzz/report.ts';

/**
 * The name of the agent's own node. It is excluded from state comparisons, because its checks and anti-entropy keep
 * changing it.
 */
export const ownNode = 'fuzzed-agent';

/**
 * Matches the snapshot records that change without a request, by record type: the header, coordinates (6), table
 * indexes (16) and the federation state (30). Coordinates are written in delayed batches, and the last two change with
 * the agent's own node.
 */
const volatileRecord = /^(?:header|6|16|30) /;

/** API lists that are also compared, because comparing only snapshots would miss data that snapshots omit. */
const listPaths = [
  ...['kv/?recurse', 'session/list', 'query', 'connect/intentions', 'catalog/nodes', 'health/state/any'],
  ...['internal/ui/nodes', 'acl/tokens', 'acl/policies', 'acl/roles', 'acl/auth-methods', 'acl/binding-rules'],
  ...['service-defaults', 'proxy-defaults', 'service-router', 'service-splitter', 'service-resolver'].map(
    (kind) => `config/${kind}`,
  ),
  ...[
    'config/ingress-gateway',
    'config/terminating-gateway',
    'operator/autopilot/configuration',
    'connect/ca/configuration',
  ],
];

export interface State {
  readonly archive: Buffer;
  readonly entries: readonly string[];
}

export async function captureState(client: Client): Promise<State> {
  const { bytes: archive } = await client.require('GET', '/v1/snapshot');
  const entries = recordsOfArchive(archive).filter((record) => !volatileRecord.test(record) && !isOfOwnNode(record));
  for (const path of listPaths) {
    const { status, text } = await client.send({ method: 'GET', path: `/v1/${path}` });
    if (status !== 200 && status !== 404) throw new Error(`GET /v1/${path}: ${status} ${excerpt(text)}`);
    const items = status === 404 ? [] : [JSON.parse(text) as unknown].flat();
    for (const item of items) {
      const entry = `${path} ${JSON.stringify(item)}`;
      if (path === 'session/list' || !isOfOwnNode(entry)) entries.push(entry);
    }
  }
  return { archive, entries };
}

function isOfOwnNode(entry: string): boolean {
  return entry.includes(`"Node":"${ownNode}"`);
}

/** Describes the first entries that only one of two states has, or returns null if the states are equal. */
export function difference(expected: State, actual: State): string | null {
  const onlyIn = (a: State, b: State): string[] => {
    const others = new Set(b.entries);
    return a.entries.filter((entry) => !others.has(entry));
  };
  const [lost, added] = [onlyIn(expected, actual), onlyIn(actual, expected)];
  if (lost.length + added.length === 0) return null;
  const show = (sign: string, entries: string[]): string[] =>
    entries.slice(0, 2).map((entry) => `${sign} ${excerpt(entry)}`);
  return [`${lost.length} entries lost, ${added.length} added`, ...show('-', lost), ...show('+', added)].join('\n  ');
}
