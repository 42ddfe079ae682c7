/**
 * Determines the node ID, which is configured, read from the data directory or generated. Servers use it to recognize a
 * node whose address or name has changed.
 */
import { createHash } from 'node:crypto';
import type { FileStore, Random } from '../../base/interfaces/index.ts';

const fileName = 'node-id';
const uuidPattern = /^[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}$/;
const uuidLength = 36;

/** Returns Go's error message if the lower-case `id` is not a UUID, and otherwise undefined. */
function problemOf(id: string): string | undefined {
  if (id.length !== uuidLength) return 'uuid string is wrong length';
  return uuidPattern.test(id) ? undefined : 'uuid is improperly formatted';
}

/**
 * @param configuredId the configured `node_id`, or "" for none. It is never written to disk.
 * @param files the data directory. It is undefined in dev mode, where every start generates a new ID.
 * @param hostId the machine UUID to derive the ID from (`disable_host_node_id=false`). If undefined, the ID is random.
 * @throws Error `failed to setup node ID: …`
 */
export async function resolveNodeId(
  configuredId: string,
  files: FileStore | undefined,
  random: Random,
  hostId?: string,
): Promise<string> {
  if (configuredId !== '') {
    const id = configuredId.toLowerCase();
    const problem = problemOf(id);
    if (problem !== undefined) throw new Error(`failed to setup node ID: specified NodeID is invalid: ${problem}`);
    return id;
  }
  const stored = (await files?.read(fileName))?.trim().toLowerCase();
  if (stored !== undefined && stored !== '') {
    const problem = problemOf(stored);
    if (problem !== undefined) {
      throw new Error(
        `failed to setup node ID: NodeID in ${fileName} is invalid: ${problem}. Delete the file in the data directory to get a new ID.`,
      );
    }
    return stored;
  }
  const id = hostId === undefined ? random.uuid() : hashedNodeId(hostId);
  await files?.write(fileName, id, { sync: true });
  return id;
}

/**
 * Derives a node ID from the machine UUID or a task ARN. As in Consul, the value is hashed, because machines from one
 * production batch have very similar UUIDs.
 */
export function hashedNodeId(identifier: string): string {
  const digits = createHash('sha512').update(identifier).digest('hex');
  return [
    digits.slice(0, 8),
    digits.slice(8, 12),
    digits.slice(12, 16),
    digits.slice(16, 20),
    digits.slice(20, 32),
  ].join('-');
}
