/** Writes archives to standard output. */
import { CliError, type CliIo } from '../../command.ts';

/** The file name that stands for standard input or output. */
export const standardStream = '-';

/** @throws CliError if stdout is a terminal, which changes line breaks and would damage an archive. */
export function requireRedirectedOutput({ isTTY }: CliIo): void {
  if (!isTTY) return;
  throw new CliError(
    'Refusing to write an archive to a terminal. Redirect the output to a file. Use "docker compose exec" with -T, and "docker exec" without -t.',
  );
}

/** Copies each chunk to stdout and passes it on. It waits for a slow reader, so that memory use stays constant. */
export async function* copyToOutput(
  chunks: AsyncIterable<Uint8Array>,
  stdout: CliIo['stdout'],
): AsyncGenerator<Uint8Array> {
  for await (const chunk of chunks) {
    if (stdout.write(chunk) === false) await stdout.flushed?.();
    yield chunk;
  }
}
