/** The services that configuration files define, as commands take them. */
import type { ServiceDefinition } from '../../model/index.ts';
import { readConfig } from '../../platform/fs/config-sources.ts';
import { CliError } from '../command.ts';

/** In the files' order; the defaults of `-dev` need no further settings. @throws CliError `Error: …`. */
export function servicesFromFiles(paths: readonly string[]): readonly ServiceDefinition[] {
  try {
    return readConfig({ dev: true }, paths).config.services;
  } catch (error) {
    throw new CliError(`Error: ${(error as Error).message}`, { cause: error });
  }
}
