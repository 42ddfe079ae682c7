/**
 * Implements manual recovery from a permanent loss of quorum. The operator lists the new cluster members in
 * `peers.json` in the Raft directory. At startup, the server applies all log entries, committed or not, writes a
 * snapshot with the new configuration and continues with an empty log.
 */
import { decodeText, GoJsonError, parseJsonFile } from '../../base/codec/index.ts';
import type { Clock, Disk, Logger } from '../../base/interfaces/index.ts';
import { messageOf, splitServerAddress } from '../../base/lib/index.ts';
import {
  checkConfiguration,
  type Configuration,
  ConfigurationError,
  isVoter,
  type Server,
  serverById,
  suffrage,
} from './configuration.ts';
import { type LogEntry, logTypes } from './log-entry.ts';
import { recover } from './startup-recovery.ts';
import type { StateMachine } from './state-machine.ts';
import { openStores } from './storage/raft-directory.ts';
import type { RaftStores } from './storage/store-interfaces.ts';

const peersFile = 'peers.json';
/** The file in which the server writes recovery instructions for the operator. */
const peersInfoFile = 'peers.info';

const peersBytesMax = 1024 * 1024;
const readBytes = 4 * 1024 * 1024;
/**
 * The number of terms that a recovery skips. The lost servers may have elected leaders of their own in the next terms.
 * If one of them returned with other entries of the same index and term, Raft would not notice the different history.
 */
const skippedTerms = 1000;
const nodeIdPattern = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i;

const peersInfoText = `Servers normally discover each other through gossip, also when their addresses change. Use ${peersFile} only if a
majority of the servers is permanently lost. Stop all remaining servers and write the same ${peersFile} into this
directory on each of them:

[
  { "id": "<node ID>", "address": "<IP address>:8300", "non_voter": false }
]

List only the remaining servers, then start them. A server's node ID is in the file node-id in its data directory.
The recovery commits all entries in the server's log, including uncommitted ones, and then deletes ${peersFile}.
`;

export interface PeersFileOptions {
  readonly disk: Disk;
  /** The Raft directory. */
  readonly directory: string;
  /** The node ID and the advertised `ip:port` of this server. */
  readonly id: string;
  readonly address: string;
  /** Returns an empty state machine, which is discarded afterwards. */
  readonly createStateMachine: () => StateMachine;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * If `peers.json` exists, replaces the Raft configuration with the servers that the file lists, and then deletes the
 * file. Call this function before the Raft stores are opened.
 * @throws Error if the listed servers could not elect a leader or the recovery fails. The file is then kept.
 */
export async function recoverFromPeersFile(options: PeersFileOptions): Promise<void> {
  const { disk, directory, clock, logger } = options;
  await disk.makeDirectory(directory);
  const names = await disk.list(directory);
  // A failure to write the recovery instructions is ignored, because a full disk must not prevent the server from
  // starting.
  if (!names.includes(peersInfoFile)) await writeInstructions(disk, directory).catch(() => undefined);
  if (!names.includes(peersFile)) return;
  const path = `${directory}/${peersFile}`;
  try {
    const configuration = parsePeers(await readFile(disk, path));
    checkPeers(configuration, options);
    // The stores are opened without a disk monitor, which would retry failed writes. The recovery must fail on a full
    // disk instead of waiting.
    const stores = await openStores({ disk, directory, clock, logger });
    let index: number;
    try {
      index = await installConfiguration(stores, configuration, options);
    } finally {
      await Promise.allSettled([stores.log.close(), stores.stable.close()]);
    }
    await disk.remove(path);
    await disk.syncDirectory(directory);
    logger.warn('recovered the cluster from peers.json', { index, servers: configuration.Servers.length });
  } catch (error) {
    const reason = messageOf(error);
    throw new Error(`cannot recover from ${path}: ${reason}. The file was kept; correct or delete it`, {
      cause: error,
    });
  }
}

async function writeInstructions(disk: Disk, directory: string): Promise<void> {
  const file = await disk.open(`${directory}/${peersInfoFile}`, { create: true });
  try {
    await file.write(Buffer.from(peersInfoText), 0);
  } finally {
    await file.close();
  }
}

async function readFile(disk: Disk, path: string): Promise<Uint8Array> {
  const file = await disk.open(path, { create: false });
  try {
    return await file.read(0, peersBytesMax);
  } finally {
    await file.close();
  }
}

/**
 * Parses the content of `peers.json`.
 * @throws ConfigurationError if the content is not a valid list of servers.
 */
export function parsePeers(content: Uint8Array | string): Configuration {
  let peers: unknown;
  try {
    peers = parseJsonFile(typeof content === 'string' ? content : decodeText(content));
  } catch (error) {
    const place = error instanceof GoJsonError ? ` (line ${error.line}, column ${error.column})` : '';
    throw new ConfigurationError(`the file is not valid JSON: ${messageOf(error)}${place}`);
  }
  if (!Array.isArray(peers)) throw new ConfigurationError('the file must contain a list of servers');
  const configuration = { Servers: peers.map(serverOf) };
  checkConfiguration(configuration);
  return configuration;
}

function serverOf(peer: unknown): Server {
  // The keys are converted to lower case, because Consul ignores their case.
  const entries = typeof peer === 'object' && peer !== null ? Object.entries(peer) : [];
  const fields: Record<string, unknown> = Object.fromEntries(entries.map(([key, value]) => [key.toLowerCase(), value]));
  const { id, address, non_voter: nonVoter = false } = fields;
  if (typeof id !== 'string' || typeof address !== 'string' || typeof nonVoter !== 'boolean') {
    throw new ConfigurationError(
      `each server must have the form {"id": "<node ID>", "address": "<IP address>:<port>"}, got ${JSON.stringify(peer)}`,
    );
  }
  const ID = nodeIdPattern.test(id) ? id.toLowerCase() : id;
  return { Suffrage: nonVoter ? suffrage.nonvoter : suffrage.voter, ID, Address: address };
}

/** @throws ConfigurationError if the servers could not elect a leader with this configuration. */
function checkPeers(configuration: Configuration, self: { readonly id: string; readonly address: string }): void {
  const ownEntry = JSON.stringify({ id: self.id, address: self.address });
  for (const { ID, Address } of configuration.Servers) {
    if (splitServerAddress(Address) === undefined) {
      throw new ConfigurationError(`the address ${JSON.stringify(Address)} must have the form <IP address>:<port>`);
    }
    // A Consul server with Raft protocol 2 uses its address as its ID.
    if (!nodeIdPattern.test(ID) && ID !== Address) {
      throw new ConfigurationError(
        `the ID ${JSON.stringify(ID)} is not a node ID; use the UUID in the file node-id in that server's data ` +
          `directory. The entry for this server is ${ownEntry}`,
      );
    }
  }
  const own = serverById(configuration, self.id);
  if (own === undefined) throw new ConfigurationError(`this server is not listed; its entry is ${ownEntry}`);
  if (!isVoter(own)) {
    throw new ConfigurationError(
      'this server is listed as a non-voter, so it could not be elected; set "non_voter" to false, or delete its ' +
        'raft directory and let it join the recovered cluster',
    );
  }
}

/** @returns The index of the new snapshot. */
async function installConfiguration(
  stores: RaftStores,
  configuration: Configuration,
  { createStateMachine, logger }: PeersFileOptions,
): Promise<number> {
  const { log, stable, snapshots, lossFile } = stores;
  const stateMachine = createStateMachine();
  const recovered = await recover({ ...stores, stateMachine, logger });
  if (recovered.snapshot === undefined && log.lastIndex === 0) {
    throw new Error('this server has no state to recover, so it must join the cluster without the file');
  }
  let last = { index: recovered.snapshot?.index ?? 0, term: recovered.snapshot?.term ?? 0 };
  for (let index = last.index + 1; index <= log.lastIndex;) {
    const entries: readonly LogEntry[] = await log.read(index, log.lastIndex, readBytes);
    for (const entry of entries) {
      if (entry.Type === logTypes.command) stateMachine.apply(entry);
      last = { index: entry.Index, term: entry.Term };
    }
    index += entries.length;
  }
  const { hard, loss } = recovered;
  const highestTerm = Math.max(hard.currentTerm, last.term, loss?.reached.term ?? 0);
  await stable.write({ ...hard, currentTerm: highestTerm + skippedTerms });
  const sink = await snapshots.create({ ...last, configuration, configurationIndex: 1 });
  for await (const chunk of stateMachine.snapshot()) await sink.write(chunk);
  await sink.commit();
  await log.reset(last.index + 1);
  // The recovery accepts a loss of entries, and replaces the configuration that was recorded with it.
  if (loss !== undefined) await lossFile?.write({ reached: loss.reached });
  return last.index;
}
