/**
 * Selects the data directory. In the image, a mount at /consul/data replaces the default directory unless that
 * would hide this node's state or change another node's. Each mounted directory that stays unused is a problem.
 */
import { accessSync, constants, existsSync } from 'node:fs';
import { join } from 'node:path';
import type { Config } from '../../../base/config/index.ts';
import type { ProblemReport } from '../../../base/interfaces/index.ts';
import { isAbandoned } from './abandonment.ts';
import { hasConsulServerData, hasNodeData, hasState, rejectConsulServerData } from './contents.ts';
import type { ImageLayout } from './image-layout.ts';
import { isWithin, mountOf } from './mounts.ts';
import { identityOf, matchesOwner, readOwner } from './owner.ts';
import { inMemoryProblem, type Reason, reasons, unusedProblem } from './reasons.ts';

interface Selection {
  readonly path: string | null;
  /** Why the mounted compatible directory has not replaced the default one. */
  readonly reason?: Reason;
}

/**
 * Selects the directory without locking or changing anything.
 * @throws Error if the selected directory has the data of a Consul server.
 */
export function selectDataDirectory(config: Config, image: ImageLayout | undefined): Selection {
  let selection: Selection = { path: config.dataDir };
  if (image !== undefined && !image.isExplicit && mountOf(image.mountinfo, image.compatibleDirectory) !== undefined) {
    const reason = reasonToKeepDefault(image) ?? reasonToAvoidMount(config, image);
    selection = reason === undefined ? { path: image.compatibleDirectory } : { ...selection, reason };
  }
  if (selection.path !== null) rejectConsulServerData(selection.path);
  return selection;
}

function reasonToKeepDefault({ mountinfo, defaultDirectory, compatibleDirectory }: ImageLayout): Reason | undefined {
  if (mountOf(mountinfo, defaultDirectory)?.isAnonymous === false) return reasons.defaultIsMounted;
  if (!hasState(defaultDirectory)) return undefined;
  if (isAbandoned(compatibleDirectory)) return reasons.abandoned(compatibleDirectory);
  return existsSync(join(compatibleDirectory, 'raft/peers.json')) ? reasons.recoveryPending : reasons.defaultHasState;
}

function reasonToAvoidMount(config: Config, image: ImageLayout): Reason | undefined {
  const directory = image.compatibleDirectory;
  // The target `compat` refuses to start, because an empty server in the place of the old one would hide its data.
  if (hasConsulServerData(directory)) return image.isCompatTarget ? undefined : reasons.consulServer;
  if (!isWritable(directory)) return reasons.notWritable();
  if (isAbandoned(directory)) return reasons.abandoned(directory);
  const owner = readOwner(directory);
  if (owner === undefined) {
    return hasNodeData(directory) && !image.isCompatTarget ? reasons.otherNode(directory, '') : undefined;
  }
  const isOwn = owner.id === readOwner(image.defaultDirectory)?.id || matchesOwner(identityOf(config), owner);
  return isOwn ? undefined : reasons.otherNode(directory, owner.nodeName);
}

/** Returns whether this user can write to the directory and its node ID, or can create the directory. */
function isWritable(directory: string): boolean {
  if (!existsSync(directory)) return isWritable(join(directory, '..'));
  try {
    for (const path of [directory, join(directory, 'node-id')].filter(existsSync)) accessSync(path, constants.W_OK);
    return true;
  } catch {
    return false;
  }
}

export function problemsOf(
  config: Config,
  image: ImageLayout,
  used: string,
  reason?: Reason,
): readonly ProblemReport[] {
  const { compatibleDirectory, defaultDirectory, configuredDirectories, mountinfo } = image;
  const usedMount = mountOf(mountinfo, used);
  return [...new Set([compatibleDirectory, ...configuredDirectories])].flatMap((directory) => {
    const mount = mountOf(mountinfo, directory);
    if (mount === undefined || mount.isInMemory || (directory === defaultDirectory && mount.isAnonymous)) return [];
    if (mount.target === usedMount?.target || isWithin(used, directory)) {
      return config.devMode && directory === compatibleDirectory ? [inMemoryProblem(directory)] : [];
    }
    if (hasConsulServerData(directory)) return [unusedProblem(directory, used, reasons.consulServer)];
    const ownReason = directory === compatibleDirectory ? reason : undefined;
    return [unusedProblem(directory, used, ownReason ?? reasons.overridden(directory))];
  });
}
