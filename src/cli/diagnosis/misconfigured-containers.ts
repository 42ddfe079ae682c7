/** Repeats the registrator's warnings about this host's containers, such as that of a private port that is published. */
import { type Finding, misconfigurationFinding } from '../../views/index.ts';
import type { Host } from '../host-view/index.ts';

/** The maximum number of containers that are reported. `ps` shows all of them. */
const containersMax = 20;

export function findMisconfiguredContainers(host: Host): readonly Finding[] {
  return host.containers
    .filter(({ startedAt }) => startedAt !== '')
    .flatMap((container) => misconfigurationFinding(host.name, container) ?? [])
    .slice(0, containersMax);
}
