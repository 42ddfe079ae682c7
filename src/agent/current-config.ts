/** The configuration in force, with the certificates that were read with it; a reload replaces both. */
import { type Config, ConfigError, type LoadedConfig, logLevelProblem, withPlace } from '../config/index.ts';
import { type Clock, inTurns } from '../interfaces/index.ts';
import { readTlsFiles, type TlsFiles } from './security/tls-files.ts';

/** What a reload has read and not taken yet. */
export interface NextSettings extends LoadedConfig {
  readonly tlsFiles: TlsFiles;
}

/** The logger's rule. @throws ConfigError */
export function requireLogLevel({ config, placeOf }: LoadedConfig): void {
  const problem = logLevelProblem(config.log.level);
  if (problem !== null) throw withPlace(new ConfigError(problem, 'log_level'), placeOf);
}

export class Settings {
  readonly #read: () => Iterator<void, LoadedConfig>;
  /** Ends with the last reading: who asks for another meanwhile shall have the last word. */
  #reading: Promise<void> = Promise.resolve();
  #config: Config;
  #tlsFiles: TlsFiles;

  /**
   * @param read the work of reading all sources anew
   * @throws ConfigError for certificates that cannot be used
   */
  constructor(first: Config, read: () => Iterator<void, LoadedConfig>) {
    this.#read = read;
    this.#config = first;
    this.#tlsFiles = readTlsFiles(first);
  }

  get config(): Config {
    return this.#config;
  }

  get tlsFiles(): TlsFiles {
    return this.#tlsFiles;
  }

  /** Reads and checks what may come into force, in turns with everything else. @throws ConfigError */
  async readNext(clock: Clock): Promise<NextSettings> {
    const reading = this.#reading.then(() => inTurns(clock, this.#read()));
    // Not what was read: where thousands of settings stand would be kept with it.
    const end = (): void => undefined;
    this.#reading = reading.then(end, end);
    const loaded = await reading;
    requireLogLevel(loaded);
    return { ...loaded, tlsFiles: readTlsFiles(loaded.config) };
  }

  adopt({ config, tlsFiles }: NextSettings): void {
    this.#config = config;
    this.#tlsFiles = tlsFiles;
  }
}
