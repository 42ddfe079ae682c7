/** Describes the data directories of the container image. */
import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import type { AgentFlags, LoadedConfig } from '../../../base/config/index.ts';
import { mountsNamedForData } from './mounts.ts';

/** The configuration file with which docker/entrypoint.sh sets the default data directory. */
const defaultsFile = '/portolan/defaults/data-dir.json';

export interface ImageLayout {
  readonly defaultDirectory: string;
  /** The directory at which a Compose file for Consul's image mounts its volume. */
  readonly compatibleDirectory: string;
  /** The directories that configuration files name, including overridden ones. */
  readonly configuredDirectories: readonly string[];
  /** Returns the mounts that are probably meant for the data, although no setting names them. */
  readonly guessDirectories: () => readonly string[];
  /** Whether the user has set the data directory. */
  readonly isExplicit: boolean;
  /** Whether this is the target `compat`, whose agent replaces the one that has used the mount before. */
  readonly isCompatTarget: boolean;
  /** The contents of `/proc/self/mountinfo`. */
  readonly mountinfo: string;
}

/** Returns undefined unless the image's entry point has started the agent. */
export function readImageLayout(
  flags: AgentFlags,
  loaded: LoadedConfig,
  env: NodeJS.ProcessEnv,
): ImageLayout | undefined {
  if (!flags['config-file']?.includes(defaultsFile)) return undefined;
  const mountinfo = readFileSync('/proc/self/mountinfo', 'utf8');
  return {
    defaultDirectory: '/portolan/data',
    compatibleDirectory: resolve(env['CONSUL_DATA_DIR'] || '/consul/data'),
    configuredDirectories: loaded.dataDirsOfFiles.map((path) => resolve(path)),
    guessDirectories: () => mountsNamedForData(mountinfo, [flags, loaded.config]),
    isExplicit: flags['data-dir'] !== undefined || !loaded.locationOf('data_dir').startsWith(defaultsFile),
    isCompatTarget: env['PORTOLAN_COMPAT'] === 'true',
    mountinfo,
  };
}
