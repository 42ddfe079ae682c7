/**
 * Stores the container ports and members of the table. After a restart of the agent they stay in use until Docker and
 * the servers have responded.
 */
import type { ContainerPort, FileStore, Logger } from '../../interfaces/index.ts';
import { ipv4Of, isPort } from '../ipv4.ts';

const fileName = 'cluster-port-rules.json';

export interface SavedState {
  readonly ports: readonly ContainerPort[];
  readonly members: readonly string[];
}

/** Returns whether a port may be written to the table. The values come from an engine or from the disk. */
export function isValidPort({ address, port, hardwareAddress, clusterPort, publishedOn }: ContainerPort): boolean {
  return (
    ipv4Of(address) === address &&
    isPort(port) &&
    /^([0-9a-f]{2}:){5}[0-9a-f]{2}$/.test(hardwareAddress) &&
    (clusterPort === undefined ||
      (isPort(clusterPort) && (publishedOn === undefined || ipv4Of(publishedOn) === publishedOn)))
  );
}

export class SavedStateFile {
  readonly #files: FileStore | undefined;
  readonly #logger: Logger;
  #text = JSON.stringify({ ports: [], members: [] });
  #saving: Promise<void> = Promise.resolve();

  constructor(files: FileStore | undefined, logger: Logger) {
    this.#files = files;
    this.#logger = logger;
  }

  async load(): Promise<SavedState> {
    try {
      this.#text = (await this.#files?.read(fileName)) ?? this.#text;
      const { ports, members } = JSON.parse(this.#text) as SavedState;
      return { ports: ports.filter(isValidPort), members: members.filter((address) => ipv4Of(address) === address) };
    } catch (error) {
      this.#logger.warn('cannot read the saved cluster port rules; waiting for Docker and the servers', {
        file: fileName,
        error,
      });
      return { ports: [], members: [] };
    }
  }

  /** Writes the state if it has changed. After a failure, which the file store reports, the next call tries again. */
  save(state: SavedState): void {
    const text = JSON.stringify(state);
    if (text === this.#text) return;
    this.#text = text;
    this.#saving = this.#saving.then(async () => {
      if (text === this.#text) await this.#files?.write(fileName, text, { sync: true }).catch(() => (this.#text = ''));
    });
  }
}
