/** Reads the output of `compose --dry-run up`, whose lines are events such as `Container shop-web-1 Recreate`. */

export interface DryRun {
  /** The events of each container, by its name. */
  readonly containers: ReadonlyMap<string, readonly string[]>;
  /** The networks that Compose would remove and create again, because their settings have changed. */
  readonly changedNetworks: ReadonlySet<string>;
  readonly missingNetworks: ReadonlySet<string>;
  /** The volumes whose settings have changed. Compose asks whether to delete them, and the script declines. */
  readonly changedVolumes: ReadonlySet<string>;
}

export function readDryRun(lines: readonly string[]): DryRun {
  const containers = new Map<string, string[]>();
  const changedNetworks = new Set<string>();
  const missingNetworks = new Set<string>();
  const changedVolumes = new Set<string>();
  for (const line of lines) {
    // The question has no line break, so an event follows it on the same line.
    for (const [, name] of line.matchAll(/Volume "([^"]+)" exists but doesn't match/g)) changedVolumes.add(name!);
    const [, kind, name = '', event = ''] = /\b(Container|Network) +(\S+) +(\S+)/.exec(line) ?? [];
    if (kind === 'Container') containers.set(name, [...(containers.get(name) ?? []), event]);
    else if (event === 'Removing' || event === 'Removed') changedNetworks.add(name);
    else if (event === 'Creating') missingNetworks.add(name);
  }
  return { containers, changedNetworks, missingNetworks, changedVolumes };
}

/** Compose deals with networks and volumes first, and can fail there before it has named a container. */
export const mayHaveEndedEarly = ({ changedNetworks, missingNetworks, changedVolumes }: DryRun): boolean =>
  changedNetworks.size + missingNetworks.size + changedVolumes.size > 0;
