/**
 * Selects the server implementation of a suite. The default is Portolan, and PORTOLAN_PEERS can be `consul` or
 * `consul,portolan`.
 */
import { execFileSync } from 'node:child_process';
import { resolve } from 'node:path';
import type { Kind } from './cluster.ts';
import { namespacesSkipReason } from './namespaces.ts';

export interface ClusterPrerequisites {
  /** The path of the Consul binary. */
  readonly consul: string;
}

export function wantedKinds(standard: readonly Kind[] = ['portolan']): readonly Kind[] {
  const wanted = process.env['PORTOLAN_PEERS'];
  if (wanted === undefined || wanted === '') return standard;
  return wanted.split(',').map((kind) => {
    if (kind !== 'consul' && kind !== 'portolan')
      throw new Error(`PORTOLAN_PEERS=${kind}: expected consul or portolan`);
    return kind;
  });
}

/**
 * Checks the prerequisites of cluster tests. If one is missing, the suite is skipped with a message, or fails in CI.
 */
export function clusterPrerequisites(suite: string): ClusterPrerequisites | undefined {
  const reason = namespacesSkipReason();
  let consul = '';
  if (reason === undefined) {
    try {
      const script = resolve(import.meta.dirname, '../programs/peer.sh');
      consul = execFileSync('sh', [script], { stdio: ['ignore', 'pipe', 'inherit'] })
        .toString()
        .trim();
    } catch {
      // The script has already printed the reason.
    }
  }
  if (consul !== '') return { consul };
  const line = `${suite}: ${reason ?? 'needs Consul 1.8.7 (test/helpers/programs/peer.sh)'}`;
  if (process.env['CI'] === 'true') throw new Error(line);
  console.log(`${line} (skipped)`);
  return undefined;
}
