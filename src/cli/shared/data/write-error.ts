/** Describes a failed write. The usual cause in a container is a read-only file system or a mount of another user. */
import { goFileError } from '../../../api-client/index.ts';

const unwritableCodes: ReadonlySet<string> = new Set(['EACCES', 'EPERM', 'EROFS']);

/**
 * Returns Go's text for the error, and what to do if the directory is not writable.
 * @param streamArgument the argument that makes the command write to standard output, if it has one.
 */
export function describeWriteError(operation: string, path: string, error: unknown, streamArgument?: string): string {
  const text = goFileError(operation, path, error);
  if (!unwritableCodes.has((error as NodeJS.ErrnoException).code ?? '')) return text;
  const advice =
    streamArgument === undefined
      ? 'With Docker, mount the current directory and run as its owner:\n  docker run --rm --network host -u "$(id -u):$(id -g)" -v "$PWD:/work" -w /work portolan COMMAND'
      : `In a container, pass ${streamArgument} to write to standard output, and redirect it to a file on the host.`;
  return `${text}\nUse a directory that user ${process.getuid?.()} can write to. ${advice}`;
}
