/**
 * Resolves a conflict between two nodes that claim the same name. Each node asks the members of the gossip pool which
 * address they have for that name. A node whose address lacks a majority shuts down immediately. That node does not
 * announce its leave, because the members would apply the announcement to the other node.
 */
import { decodeShape, MsgpackError } from '../../../base/codec/index.ts';
import type { Logger } from '../../../base/interfaces/index.ts';
import type { MemberTable } from './member-table.ts';
import { conflictResponse, encodeMessage, messageType } from './messages.ts';
import type { QueryHandle, QueryResponse, ReceivedQuery } from './queries.ts';

export const conflictQuery = '_serf_conflict';

/**
 * Responds to a name conflict query with this node's record of the member that has the disputed name. A node does not
 * respond to a query about its own name.
 */
export function handleConflictQuery(received: ReceivedQuery, self: string, table: MemberTable): void {
  const name = Buffer.from(received.payload).toString('utf8');
  if (name === self) return;
  const member = table.member(name);
  const record = member === undefined ? null : { ...member, Addr: table.addressBytes(name)! };
  received.respond(encodeMessage(messageType.conflictResponse, conflictResponse, record));
}

/** Queries the pool about the local node name. @returns Whether this node keeps the name. */
export async function winsNameConflict(options: {
  readonly self: string;
  readonly addressBytes: Uint8Array;
  readonly port: number;
  readonly query: (name: string, payload: Uint8Array) => QueryHandle;
  readonly logger: Logger;
}): Promise<boolean> {
  const { self, addressBytes, port, query, logger } = options;
  const handle = query(conflictQuery, Buffer.from(self, 'utf8'));
  await handle.finished;
  let responses = 0;
  let matching = 0;
  for (const response of handle.responses) {
    const record = decodeResponse(response, logger);
    if (record === undefined) continue;
    responses++;
    if (record?.Port === port && record.Addr !== null && Buffer.compare(record.Addr, addressBytes) === 0) matching++;
  }
  const majority = Math.floor(responses / 2) + 1;
  const wins = matching >= majority;
  const result = `${wins ? 'majority' : 'minority'} in name conflict resolution [${matching} / ${responses}]`;
  if (wins) logger.info(`serf: ${result}`);
  else logger.error(`serf: ${result}, quitting: give this node another name (node_name)`, { name: self });
  return wins;
}

function decodeResponse({ from, payload }: QueryResponse, logger: Logger) {
  try {
    if (payload[0] !== messageType.conflictResponse) throw new MsgpackError(`unexpected message type ${payload[0]}`);
    return decodeShape(conflictResponse, payload.subarray(1));
  } catch (error) {
    if (!(error instanceof MsgpackError)) throw error;
    logger.error('serf: failed to decode a name conflict response', { from, error });
    return undefined;
  }
}
