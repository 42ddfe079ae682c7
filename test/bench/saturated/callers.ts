/** Containers that look a name up with glibc and its default options. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Machine } from '../../engine/production/machine.ts';
import { withPrograms } from '../../helpers/engine/images/busybox-images.ts';
import type { Cgroups } from './cgroups.ts';
import { Loop } from './loops.ts';

/** The time between the starts of two lookups of one caller, in ms. */
export const lookupIntervalMs = 200;
/** On a network other than the default bridge, dockerd forwards the queries. */
export const composeNetwork = 'app';

export interface Lookups {
  readonly failed: number;
  readonly all: number;
}

/** Runs the callers during an event, and adds their lookups to its result. */
export type Callers = <T>(event: () => Promise<T>) => Promise<T & { readonly lookups: Lookups }>;

interface CallerOptions {
  /** The directory with the lookup programs. The callers write their results there, so that Docker does not log them. */
  readonly directory: string;
  readonly resolver: string;
  readonly name: string;
}

/** Creates one caller on the default bridge and one on a Compose network. */
export async function createCallers(
  cgroups: Cgroups,
  host: Machine,
  { directory, resolver, name }: CallerOptions,
): Promise<Callers> {
  const file = `${host.name}-${resolver}.log`;
  const create = (network: string): Promise<Loop> => {
    const options = [`--network=${network}`, `--dns=${resolver}`, `--volume=${directory}:/lookup`];
    const script = `exec /lookup/glibc ${name} ${lookupIntervalMs} >>/lookup/${file}`;
    return Loop.create(cgroups, host, [...options, ...withPrograms.slice(0, -1), 'busybox'], script);
  };
  const loops = await Promise.all(['bridge', composeNetwork].map(create));
  return async (event) => {
    writeFileSync(join(directory, file), '');
    const result = await Loop.runDuring(loops, event);
    const lines = readFileSync(join(directory, file), 'utf8').match(/.+/g) ?? [];
    if (lines.length === 0) throw new Error(`the callers on ${host.name} have made no lookup`);
    const failed = lines.filter((line) => line.startsWith('error')).length;
    return { ...result, lookups: { failed, all: lines.length } };
  };
}
