/**
 * Selects the data directory. In the image, a mount at /consul/data replaces the default directory unless that would
 * hide this node's state or change another node's. A server never starts empty beside a data mount: it uses the mount, or
 * exits. Each mounted directory that stays unused is a problem.
 */
import { accessSync, constants, existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Config } from '../../../base/config/index.ts';
import type { ProblemReport } from '../../../base/interfaces/index.ts';
import { isAbandoned } from './abandonment.ts';
import {
  hasConsulServerData,
  hasNodeData,
  hasRaftData,
  hasState,
  isEmptyVolume,
  rejectConsulServerData,
} from './contents.ts';
import type { ImageLayout } from './image-layout.ts';
import { isDurable, isWithin, mountOf } from './mounts.ts';
import { identityOf, matchesOwner, readOwner } from './owner.ts';
import { inMemoryProblem, type Reason, reasons, refusal, unusedProblem } from './reasons.ts';

export interface Selection {
  readonly path: string | null;
  /** Why the mounted compatible directory has not replaced the default one. */
  readonly reason?: Reason;
}

/**
 * Selects the directory without locking or changing anything.
 * @throws Error if the selected directory has the data of a Consul server, or if a server cannot use its data mount.
 */
export function selectDataDirectory(config: Config, image: ImageLayout | undefined): Selection {
  const selection = image === undefined || image.isExplicit ? { path: config.dataDir } : selectInImage(config, image);
  if (selection.path !== null) rejectConsulServerData(selection.path);
  return selection;
}

function selectInImage(config: Config, image: ImageLayout): Selection {
  const directory = image.compatibleDirectory;
  const reasonToKeep = reasonToKeepDefault(image);
  if (reasonToKeep !== undefined) return { path: config.dataDir, reason: reasonToKeep };
  if (mountOf(image.mountinfo, directory) === undefined) return { path: selectOtherMount(config, image) };
  if (isAbandoned(directory)) return { path: config.dataDir, reason: reasons.abandoned(directory) };
  const reason = reasonToAvoidMount(config, image);
  return reason === undefined ? { path: directory } : selectWithoutMount(config, image, reason);
}

/**
 * Selects the directory of an agent that cannot use the mounted compatible one.
 * @throws Error for a server, because it would accept writes that are lost with its container.
 */
export function selectWithoutMount(config: Config, image: ImageLayout, reason: Reason): Selection {
  if (storesClusterData(config) && isDataMount(image, image.compatibleDirectory)) {
    throw refusal(image.compatibleDirectory, image.defaultDirectory, reason);
  }
  return { path: selectOtherMount(config, image), reason };
}

/** A server prefers a mounted `data_dir` of a file, which the image's default otherwise overrides. */
function selectOtherMount(config: Config, image: ImageLayout): string | null {
  if (!storesClusterData(config)) return config.dataDir;
  const { configuredDirectories, defaultDirectory, mountinfo } = image;
  const directory = configuredDirectories.findLast((each) => each !== defaultDirectory && isDataMount(image, each));
  if (directory !== undefined) {
    rejectConsulServerData(directory);
    if (!isWritable(directory)) throw refusal(directory, defaultDirectory, reasonNotWritable(image, directory));
    return directory;
  }
  const parent = mountOf(mountinfo, dirname(defaultDirectory));
  if (parent !== undefined && isDurable(parent)) {
    throw refusal(parent.target, defaultDirectory, reasons.hiddenByDefault(defaultDirectory));
  }
  // A guess is no reason to write to a directory, and other files show that it has another purpose.
  const guessed = image.guessDirectories().find((each) => isEmptyVolume(each) || hasNodeData(each));
  if (guessed !== undefined) throw refusal(guessed, defaultDirectory, reasons.otherPath(defaultDirectory));
  return config.dataDir;
}

const storesClusterData = ({ server, devMode }: Config): boolean => server.enabled && !devMode;

/** Returns whether the directory is on a mount that has data, or that is meant to keep them beyond the container. */
function isDataMount({ mountinfo }: ImageLayout, directory: string): boolean {
  const mount = mountOf(mountinfo, directory);
  if (mount === undefined || mount.isInMemory) return false;
  if (mount.isAnonymous) return hasState(directory);
  // A read-only parent without the directory only provides the configuration.
  return !mount.isReadOnly || existsSync(directory);
}

function reasonToKeepDefault({ mountinfo, defaultDirectory, compatibleDirectory }: ImageLayout): Reason | undefined {
  if (mountOf(mountinfo, defaultDirectory)?.isAnonymous === false) return reasons.defaultIsMounted;
  if (!hasState(defaultDirectory)) return undefined;
  if (isAbandoned(compatibleDirectory)) return reasons.abandoned(compatibleDirectory);
  return existsSync(join(compatibleDirectory, 'raft/peers.json')) ? reasons.recoveryPending : reasons.defaultHasState;
}

function reasonToAvoidMount(config: Config, image: ImageLayout): Reason | undefined {
  const directory = image.compatibleDirectory;
  // With the target `compat`, every agent refuses to start, because it replaces the one that has used the mount.
  if (hasConsulServerData(directory)) return image.isCompatTarget ? undefined : reasons.consulServer;
  if (!isWritable(directory)) return reasonNotWritable(image, directory);
  const owner = readOwner(directory);
  if (owner === undefined) {
    return hasNodeData(directory) && !image.isCompatTarget ? reasons.otherNode(directory, '') : undefined;
  }
  const isOwn = owner.id === readOwner(image.defaultDirectory)?.id || matchesOwner(identityOf(config), owner);
  // Only a server with -dev leaves no Raft data. The image's default command replaces one that had another name.
  const replacesDevAgent = storesClusterData(config) && owner.isServer && !hasRaftData(directory);
  return isOwn || replacesDevAgent ? undefined : reasons.otherNode(directory, owner.nodeName);
}

function reasonNotWritable({ mountinfo }: ImageLayout, directory: string): Reason {
  return mountOf(mountinfo, directory)?.isReadOnly === true ? reasons.readOnly : reasons.notWritable(directory);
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
