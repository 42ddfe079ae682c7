/**
 * Loads and saves the keyring of a gossip pool. The keyring file is initialized with the configured key. Key rotation
 * then updates the file, which takes precedence because operators do not edit the configuration after each rotation.
 * The exception is an unconfirmed key, which is a key that has never been used to reach another member in the LAN or
 * WAN pool. It may contain a typo, so a different key in the configuration replaces it.
 */
import { decodeGoBase64 } from '../../base/codec/index.ts';
import { formatKeyringFile, Keyring, KeyringError, parseKeyringFile } from '../../cluster/gossip/index.ts';
import type { FileStore, Logger } from '../../base/interfaces/index.ts';
import { messageOf } from '../../base/lib/index.ts';

export interface PoolKeyring {
  readonly keyring: Keyring;
  /** Saves the keys after a rotation. */
  readonly save: (keys: readonly Uint8Array[]) => Promise<void>;
  /** Records that another member was reached, which proves that the key is correct. */
  readonly confirm: () => Promise<void>;
}

export interface KeyringOptions {
  readonly pool: 'lan' | 'wan';
  /** The configured key in base64, or "" for none. */
  readonly encrypt: string;
  /** If undefined, the keyring is not persisted. */
  readonly files: FileStore | undefined;
  readonly logger: Logger;
}

export const keyringPaths = { lan: 'serf/local.keyring', wan: 'serf/remote.keyring' } as const;
/**
 * Returns the path of the marker file for an unconfirmed key. The file is deleted when gossip first reaches another
 * member with that key.
 */
const markerPathOf = (keyringPath: string): string => `${keyringPath}.untried`;
const unconfirmedMarkerText =
  'The key in this keyring comes from the configuration and has not been used to join another agent yet.\n';

/**
 * Returns undefined if gossip is not encrypted.
 * @throws Error if the file is unreadable or a key is invalid.
 */
export async function openPoolKeyring(options: KeyringOptions): Promise<PoolKeyring | undefined> {
  const { pool, encrypt, files, logger } = options;
  const path = keyringPaths[pool];
  const unconfirmedMarkerPath = markerPathOf(path);
  const configuredKey = encrypt === '' ? undefined : decodeGoBase64(encrypt);
  const stored = await files?.read(path);
  let isUnconfirmed = stored !== undefined && (await hasMarker(files, path));

  // Writes run one at a time. Otherwise an earlier write could finish last and replace the newer keys.
  let lastWrite: Promise<void> = Promise.resolve();
  const write = (keys: readonly Uint8Array[]): Promise<void> => {
    const text = formatKeyringFile(keys);
    const run = async (): Promise<void> => await files?.write(path, text, { sync: true });
    lastWrite = lastWrite.then(run, run);
    return lastWrite;
  };
  const confirm = async (): Promise<void> => {
    if (!isUnconfirmed) return;
    isUnconfirmed = false;
    await files?.remove(unconfirmedMarkerPath, { sync: true });
  };
  const opened = (keyring: Keyring): PoolKeyring => ({
    keyring,
    save: async (keys) => {
      await write(keys);
      await confirm();
    },
    confirm,
  });
  const initialize = async (key: Uint8Array): Promise<PoolKeyring> => {
    const keyring = new Keyring([key]);
    // The marker file is written before the keyring. After a crash between the two writes, a keyring without the marker
    // would wrongly count as confirmed.
    await files?.write(unconfirmedMarkerPath, unconfirmedMarkerText, { sync: true });
    await write(keyring.keys);
    isUnconfirmed = true;
    return opened(keyring);
  };

  try {
    if (stored === undefined) return configuredKey && (await initialize(configuredKey));
    const keyring = new Keyring(parseKeyringFile(stored));
    if (configuredKey === undefined || keyring.has(configuredKey)) return opened(keyring);
    const name = pool.toUpperCase();
    if (isUnconfirmed && !(await isConfirmedByOtherPool(keyring, options))) {
      logger.info('the key provided with -encrypt replaces a stored key that was never used to join another agent', {
        keyring: name,
      });
      return await initialize(configuredKey);
    }
    logger.warn("keyring doesn't include key provided with -encrypt, using keyring", {
      keyring: name,
      advice: `to use that key instead, delete ${path} in the data directory`,
    });
    return opened(keyring);
  } catch (error) {
    if (error instanceof KeyringError) {
      throw new Error(`Failed to configure keyring: Invalid key: ${error.message}`, { cause: error });
    }
    if (stored === undefined) throw error;
    const problem = messageOf(error);
    throw new Error(`Failed to configure keyring: ${path} in the data directory: ${problem}`, { cause: error });
  }
}

/** Only the existence of the marker file matters, so its content may be damaged. */
async function hasMarker(files: KeyringOptions['files'], keyringPath: string): Promise<boolean> {
  return (await files?.read(markerPathOf(keyringPath), { lenient: true })) !== undefined;
}

/**
 * Returns whether the other gossip pool (LAN or WAN) has already used one of these keys to reach a member. A server
 * starts both pools with the same key. If the key works in either pool, a changed `encrypt` setting must not replace
 * it.
 */
async function isConfirmedByOtherPool(keyring: Keyring, { pool, files }: KeyringOptions): Promise<boolean> {
  const path = keyringPaths[pool === 'lan' ? 'wan' : 'lan'];
  const stored = await files?.read(path);
  if (stored === undefined || (await hasMarker(files, path))) return false;
  try {
    return parseKeyringFile(stored).some((key) => keyring.has(key));
  } catch {
    // The parse error is ignored here, because the other pool reports it when it opens its keyring file.
    return false;
  }
}
