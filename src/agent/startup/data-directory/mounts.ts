/** Finds the mounts of the agent's container in `/proc/self/mountinfo`. */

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

/** Returns the mount that contains an absolute path, or undefined if the path is in the root file system. */
export function mountOf(mountinfo: string, path: string): Mount | undefined {
  const mounts = mountinfo.split('\n').flatMap((line): Mount[] => {
    const [source = '', escapedTarget = '/', options = ''] = line.split(' ').slice(3);
    // The kernel writes white space and backslashes as octal escapes.
    const target = escapedTarget.replaceAll(/\\([0-7]{3})/g, (_, code: string) =>
      String.fromCodePoint(parseInt(code, 8)),
    );
    if (target === '/' || !isWithin(path, target)) return [];
    const isReadOnly = options.split(',').includes('ro');
    return [{ target, isAnonymous: anonymousSource.test(source), isInMemory: line.includes(' - tmpfs '), isReadOnly }];
  });
  return mounts.toSorted((a, b) => a.target.length - b.target.length).at(-1);
}
