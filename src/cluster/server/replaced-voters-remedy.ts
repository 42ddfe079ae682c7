/**
 * Words the recovery of a cluster whose majority has returned with new node IDs, as after `docker compose down` and `up`
 * if only a minority of the servers has a volume.
 */
import { shellQuote } from '../../base/lib/index.ts';
import type { Configuration } from '../raft/index.ts';
import type { DamageContext } from './raft-damage-problems.ts';

/** @param remaining the voters that still respond, including this server. */
export function replacedVotersRemedy(
  newNames: readonly string[],
  remaining: Configuration['Servers'],
  { dataDir, userId, nameOf }: DamageContext,
): string {
  const peers = JSON.stringify(remaining.map(({ ID, Address }) => ({ id: ID, address: Address })));
  const user = userId === undefined ? '' : ` -u ${userId}`;
  const file = shellQuote(`${dataDir}/raft/peers.json`);
  const place =
    remaining.length === 1 ? 'this server' : `each of the servers ${remaining.map(({ ID }) => nameOf(ID)).join(', ')}`;
  return (
    `Servers with new node IDs have joined (${newNames.join(', ')}). If the unavailable servers still have their data ` +
    'directories, start them with those. Only if that data is permanently lost, continue with the remaining data, which ' +
    `can lack the last writes: run the command at the end for ${place}, and then restart ${remaining.length === 1 ? 'it' : 'them'}. ` +
    'Give each server its own volume, so that this does not happen again. Outside a container, run "tee" with sudo instead. ' +
    `The command is: echo ${shellQuote(peers)} | docker exec -i${user} CONTAINER tee ${file}`
  );
}
