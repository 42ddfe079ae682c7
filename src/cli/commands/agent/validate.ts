import {
  type AgentFlags,
  type ClusterSecret,
  ConfigError,
  configFormats,
  type LoadedConfig,
  withLocation,
} from '../../../base/config/index.ts';
import { messageOf } from '../../../base/lib/index.ts';
import { clusterSecretReader } from '../../../platform/fs/cluster-secret-file.ts';
import { readConfig } from '../../../platform/fs/config-loader.ts';
import { messageText } from '../../../platform/log/format.ts';
import { CliError, command } from '../../command.ts';

export const validate = command({
  name: 'validate',
  operands: 'FILE_OR_DIRECTORY ...',
  summary: 'Validate configuration files',
  description: [
    'Loads configuration files and directories in the same way as the agent, and reports the errors and warnings that a start would. Like the agent, it includes the cluster secret in PORTOLAN_CLUSTER_SECRET or PORTOLAN_CLUSTER_SECRET_FILE.',
    "It does not know the agent's flags. It therefore warns of unprotected ports only if the files describe a server, or set a listen, advertise or join address.",
  ],
  flags: {
    'cluster-secret-file': { kind: 'string', value: 'FILE', help: 'Include the settings of this cluster secret.' },
    'config-format': { kind: 'string', value: 'FORMAT', help: `Format of all files: ${configFormats.join(', ')}.` },
    quiet: { kind: 'bool', help: 'Print nothing, not even warnings, if the configuration is valid.' },
  },
  async run({ values, args, out, warn, io }) {
    if (args.length === 0) throw new CliError('Must specify at least one config file or directory');
    const given = values['config-format'];
    const format = configFormats.find((each) => each === given);
    if (given !== undefined && format === undefined) {
      throw new CliError(`-config-format must be one of ${configFormats.join(', ')}`);
    }
    let warnings: readonly string[];
    try {
      const secret = clusterSecretReader(values['cluster-secret-file'], { ...io.env })();
      const loaded = readFiles(args, format === undefined ? {} : { 'config-format': format }, secret);
      ({ warnings } = loaded);
      // The agent is loaded lazily, because it is large and no other command needs it.
      const { configWarnings, requireStartable } = await import('../../../agent/index.ts');
      try {
        const ofStart = configWarnings(loaded, requireStartable(loaded.config), Date.now());
        warnings = [...warnings, ...ofStart.map(({ message, fields }) => messageText(message, fields))];
      } catch (error) {
        throw isConfigError(error) ? withLocation(error, loaded) : error;
      }
    } catch (error) {
      throw new CliError(`Config validation failed: ${messageOf(error)}`, { cause: error });
    }
    if (values.quiet) return 0;
    for (const warning of warnings) warn(warning);
    out('Configuration is valid!');
    return 0;
  },
});

/** Compares the name, because in the bundle the agent's chunk has its own copy of the class and `instanceof` fails. */
function isConfigError(error: unknown): error is ConfigError {
  return error instanceof Error && error.name === 'ConfigError';
}

/**
 * Reads the configuration files. The files may be only a part of the configuration, so a missing data directory is not
 * an error. A placeholder directory is used instead, and a warning is added.
 */
function readFiles(paths: readonly string[], flags: AgentFlags, secret: ClusterSecret | undefined): LoadedConfig {
  try {
    return readConfig(flags, paths, secret);
  } catch (error) {
    if (!(error instanceof ConfigError) || error.code !== 'missing-data-dir') throw error;
    const loaded = readConfig({ ...flags, 'data-dir': '/' }, paths, secret);
    const note =
      'data_dir is not set in these files; set it in another file, or start the agent with -data-dir or -dev';
    return { ...loaded, warnings: [...loaded.warnings, note] };
  }
}
