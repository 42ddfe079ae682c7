/** Recognizes a mount whose Raft state an earlier release has abandoned, after which its cluster started empty. */
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';

/**
 * It keeps a later container from joining the new cluster with the old log, which the leader would overwrite. It lists the
 * Raft files, so it expires with any change, such as a `peers.json`.
 */
const abandonedFileName = 'abandoned.json';

function describeRaftFiles(directory: string): string {
  const raft = join(directory, 'raft');
  const files = readdirSync(raft, { recursive: true, encoding: 'utf8' }).sort();
  const descriptions = files.map((name) => {
    const { size, mtimeMs } = statSync(join(raft, name));
    return { name, size, mtimeMs };
  });
  return JSON.stringify(descriptions);
}

export function isAbandoned(directory: string): boolean {
  try {
    return readFileSync(join(directory, abandonedFileName), 'utf8') === describeRaftFiles(directory);
  } catch {
    return false;
  }
}
