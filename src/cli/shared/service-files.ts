/** Reads service definitions from configuration files for the `services` commands. */
import type { ServiceDefinition } from '../../model/index.ts';
import { readConfig } from '../../platform/fs/config-sources.ts';
import { CliError } from '../command.ts';

/**
 * Returns the services in file order. The `-dev` defaults are used so that no other settings are required.
 * @throws CliError `Error: …`.
 */
export function servicesFromFiles(paths: readonly string[]): readonly ServiceDefinition[] {
  try {
    return readConfig({ dev: true }, paths).config.services;
  } catch (error) {
    throw new CliError(`Error: ${(error as Error).message}`, { cause: error });
  }
}
