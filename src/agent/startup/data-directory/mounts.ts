/** Finds the mounts of the agent's container in `/proc/self/mountinfo`. */
import { inspect } from 'node:util';

export interface Mount {
  /** The path in the container. */
  readonly target: string;
  /** Whether it is a volume without a name, such as the one that the engine creates for the image's `VOLUME`. */
  readonly isAnonymous: boolean;
  readonly isInMemory: boolean;
  readonly isReadOnly: boolean;
}

/** Docker, Podman and containerd store an anonymous volume in a directory whose name is its random ID. */
const anonymousSource = /\/[0-9a-f]{64}(?:\/_data)?$/;

/** Returns whether an absolute path is the directory or is below it. */
export const isWithin = (path: string, directory: string): boolean => `${path}/`.startsWith(`${directory}/`);

function mountsOf(mountinfo: string): readonly Mount[] {
  return mountinfo.split('\n').flatMap((line): Mount[] => {
    const [source = '', escapedTarget = '/', options = ''] = line.split(' ').slice(3);
    // The kernel writes white space and backslashes as octal escapes.
    const target = escapedTarget.replaceAll(/\\([0-7]{3})/g, (_, code: string) =>
      String.fromCodePoint(parseInt(code, 8)),
    );
    if (target === '/') return [];
    const isReadOnly = options.split(',').includes('ro');
    return [{ target, isAnonymous: anonymousSource.test(source), isInMemory: line.includes(' - tmpfs '), isReadOnly }];
  });
}

/** Returns the mount that contains an absolute path, or undefined if the path is in the root file system. */
export function mountOf(mountinfo: string, path: string): Mount | undefined {
  const mounts = mountsOf(mountinfo).filter(({ target }) => isWithin(path, target));
  return mounts.toSorted((a, b) => a.target.length - b.target.length).at(-1);
}

/** Returns whether a mount can keep what the agent writes beyond its container. */
export const isDurable = ({ isAnonymous, isInMemory, isReadOnly }: Mount): boolean =>
  !isAnonymous && !isInMemory && !isReadOnly;

/** Matches a path that names data or the agent and nothing else, such as /data or /var/lib/consul, but not /data/backups. */
const dataPath =
  /^(?:\/(?:app|bitnami|home|lib|local|mnt|opt|srv|usr|var))*(?:[/_-]?(?:consul|data|datadir|db|portolan|state|storage))+$/;

/**
 * Returns the durable mounts at paths where other images keep their data.
 * @param settings A mount that one of these values names, for example for a log file, has another purpose.
 */
export function mountsNamedForData(mountinfo: string, settings: object): readonly string[] {
  const text = inspect(settings, { depth: null, maxArrayLength: null, maxStringLength: null });
  const isInSettings = (path: string): boolean => new RegExp(`(?<![\\w.-])${path}(?![\\w.-])`).test(text);
  return mountsOf(mountinfo)
    .filter((mount) => isDurable(mount) && dataPath.test(mount.target) && !isInSettings(mount.target))
    .map(({ target }) => target);
}
