/** Counts the lookups of glibc and musl that fail during an event. The callers use the default resolver options. */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ComposeCluster } from '../../engine/calls-by-name/compose-cluster.ts';
import { buildLookupPrograms, libraries } from '../../engine/container-dns/lookup-programs.ts';
import { withPrograms } from '../../helpers/engine/images/busybox-images.ts';
import { count } from '../support/report.ts';

/** The time between the starts of two lookups of one caller, in ms. */
const intervalMs = 200;
/** The longest time that a lookup takes with the default options, in ms. */
const lookupMsMax = 10_500;
const networks = { bridge: 'the default bridge', app: 'a Compose network' };

export const lookupCallers = libraries.flatMap((library) =>
  Object.entries(networks).map(([network, description]) => ({
    title: `${library} on ${description}`,
    container: `${library}-${network}`,
    library,
    network,
  })),
);

/** Runs the callers on each host during the event, and returns a cell of the form `FAILED of ALL` for each caller. */
export async function measureLookups(cluster: ComposeCluster, event: () => Promise<unknown>): Promise<string[]> {
  const directory = join(cluster.directory, 'lookup');
  mkdirSync(directory);
  buildLookupPrograms(directory);
  const image = [...withPrograms.slice(0, -1), 'busybox'];
  for (const host of cluster.hosts) {
    await host.docker('network', 'create', 'app');
    for (const { container, library, network } of lookupCallers) {
      const options = [`--name=${container}`, `--network=${network}`, '--dns=172.17.0.1', `-v=${directory}:/lookup:ro`];
      const script = `/lookup/${library} shop.virtual.consul ${intervalMs} & echo $! >/tmp/loop; wait`;
      await host.docker('run', '-d', ...options, ...image, 'sh', '-c', script);
    }
  }

  await event();

  // The loops are suspended, so that the lookups that they have started can finish.
  for (const host of cluster.hosts) {
    for (const { container } of lookupCallers) {
      await host.docker('exec', container, 'sh', '-c', 'kill -STOP $(cat /tmp/loop)');
    }
  }
  await sleep(lookupMsMax);
  const cells = [];
  for (const { container } of lookupCallers) {
    const logs = await Promise.all(cluster.hosts.map((host) => host.docker('logs', container)));
    const results = logs.flatMap((log) => log.split('\n'));
    cells.push(`${count(results.filter((line) => line.startsWith('error')).length)} of ${count(results.length)}`);
    await Promise.all(cluster.hosts.map((host) => host.docker('rm', '-f', container)));
  }
  return cells;
}
