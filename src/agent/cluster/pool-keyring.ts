/**
 * The keys of a gossip pool and the file that holds them (Keyring). The file begins with the key of the configuration;
 * from then on rotation keeps it up to date, and it counts more than the configuration, which nobody changes with every
 * rotation. Not so before the key has met another member: it may be a typing error, and who corrects that in the
 * configuration must be heard.
 */
import { decodeGoBase64 } from '../../codec/index.ts';
import { formatKeyringFile, Keyring, KeyringError, parseKeyringFile } from '../../gossip/index.ts';
import type { FileStore, Logger } from '../../interfaces/index.ts';

export interface PoolKeyring {
  readonly keyring: Keyring;
  /** Takes over what rotation has made of the keys. */
  readonly save: (keys: readonly Uint8Array[]) => Promise<void>;
  /** Another member was met: the key is right. */
  readonly confirm: () => Promise<void>;
}

export interface KeyringOptions {
  readonly pool: 'lan' | 'wan';
  /** Key of the configuration in base64, "" for none. */
  readonly encrypt: string;
  /** undefined keeps nothing. */
  readonly files: FileStore | undefined;
  readonly logger: Logger;
}

const untriedText = 'The key beside this file comes from the configuration and has met no other agent yet.\n';

/**
 * undefined when nothing is encrypted.
 * @throws Error when the file cannot be read, or a key is none.
 */
export async function openPoolKeyring(options: KeyringOptions): Promise<PoolKeyring | undefined> {
  const { pool, encrypt, files, logger } = options;
  const path = pool === 'lan' ? 'serf/local.keyring' : 'serf/remote.keyring';
  /** Beside the keyring as long as its key is untried. */
  const untriedPath = `${path}.untried`;
  const given = encrypt === '' ? undefined : decodeGoBase64(encrypt);
  const stored = await files?.read(path);
  let isUntried = stored !== undefined && (await files?.read(untriedPath)) !== undefined;

  const write = async (keys: readonly Uint8Array[]): Promise<void> =>
    await files?.write(path, formatKeyringFile(keys), { sync: true });
  const confirm = async (): Promise<void> => {
    if (!isUntried) return;
    isUntried = false;
    await files?.remove(untriedPath);
  };
  const opened = (keyring: Keyring): PoolKeyring => ({
    keyring,
    save: async (keys) => {
      await write(keys);
      await confirm();
    },
    confirm,
  });
  const begin = async (key: Uint8Array): Promise<PoolKeyring> => {
    const keyring = new Keyring([key]);
    // In this order: a key without the mark counts as tried.
    await files?.write(untriedPath, untriedText, { sync: true });
    await write(keyring.keys);
    isUntried = true;
    return opened(keyring);
  };

  try {
    if (stored === undefined) return given && (await begin(given));
    const keyring = new Keyring(parseKeyringFile(stored));
    if (given === undefined || keyring.has(given)) return opened(keyring);
    const name = pool.toUpperCase();
    if (isUntried) {
      logger.info('the key provided with -encrypt takes the place of one that met no other agent', { keyring: name });
      return await begin(given);
    }
    logger.warn("keyring doesn't include key provided with -encrypt, using keyring", {
      keyring: name,
      advice: `to begin anew with that key, delete ${path} in the data directory`,
    });
    return opened(keyring);
  } catch (error) {
    if (error instanceof KeyringError) {
      throw new Error(`Failed to configure keyring: Invalid key: ${error.message}`, { cause: error });
    }
    if (stored === undefined) throw error;
    const problem = error instanceof Error ? error.message : String(error);
    throw new Error(`Failed to configure keyring: ${path} in the data directory: ${problem}`, { cause: error });
  }
}
