/** Reads the listeners and the accept queue of a container's port, for a diagnosis. */
import type { DockerEngine } from '../../../base/interfaces/index.ts';
import { type ListeningSockets, messageOf, parseSocketTables, unreadSockets } from '../../../base/lib/index.ts';
import { commandOf, readSocketTables, type TableRequest } from './socket-tables.ts';

/** Selects the headings, the listeners and the connections without an inode, because a server can have millions of others. */
const patterns = ['local_address', ':0000 0[7A] ', ' 0[18] [^ ]* [^ ]* [^ ]*  *[0-9][0-9]*  *[0-9][0-9]* 0 '];

const request: TableRequest = {
  names: ['tcp', 'tcp6', 'udp', 'udp6'],
  // It is enough for 1,500 listeners and a full accept queue of 4,096.
  bytesMax: 1024 * 1024,
  argv: ['grep', '-h', ...patterns.flatMap((pattern) => ['-e', pattern])],
  timeoutMs: 3_000,
};

/** If the tables cannot be read otherwise, a short-lived container of the agent's image joins the container's network. */
export async function readListeningSockets(
  engine: DockerEngine,
  container: string,
  port: number,
  signal: AbortSignal,
): Promise<ListeningSockets> {
  try {
    const inspect = await engine.inspectContainer(container, signal);
    const reading = await readSocketTables(engine, inspect, request, signal);
    if (reading.kind === 'read') return parseSocketTables(reading.tables.join('\n'), port);
    if (engine.runHelper === undefined) return unreadSockets('its container runtime cannot run commands');
    const hostConfig = { NetworkMode: `container:${container}`, UsernsMode: inspect.HostConfig?.UsernsMode };
    const lines = await engine.runHelper({ argv: commandOf(request), hostConfig }, signal);
    return parseSocketTables(lines.map(({ text }) => text).join('\n'), port);
  } catch (error) {
    return unreadSockets(`the container cannot run grep, and no other container can read them: ${messageOf(error)}`);
  }
}
