/** Limits the settings of the image's default command to an agent that is a single server. */
import type { RawConfig } from '../keys/table.ts';

/** The file with those settings, which docker/entrypoint.sh passes before the user's files. */
export const singleServerFile = '/portolan/defaults/single-server.json';

/**
 * Deletes the role, the name and the address from `defaults` if the user has made the agent a member of a cluster. A client
 * would not start with them, and a server would form a cluster of its own.
 * @param layers All layers of settings, including `defaults`, with the last one taking precedence.
 */
export function dropSingleServerRole(defaults: RawConfig, layers: readonly RawConfig[], hasSecret: boolean): void {
  const isServer = layers.findLast(({ server }) => server !== undefined)?.server;
  const expected = layers.findLast(({ bootstrap_expect }) => bootstrap_expect !== undefined)?.bootstrap_expect ?? 1;
  if (!hasSecret && isServer === true && expected <= 1) return;
  for (const key of ['server', 'bootstrap_expect', 'node_name', 'bind_addr']) Reflect.deleteProperty(defaults, key);
}
