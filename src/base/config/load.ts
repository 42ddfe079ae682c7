/**
 * Merges all sources into one configuration. From lowest to highest precedence they are: defaults, dev defaults, the
 * cluster secret, list flags, files in order, scalar and map flags, `-hcl` fragments and `-hcl-env` fragments. The
 * caller reads the files, so this module does no I/O.
 */
import { runSync } from '../lib/index.ts';
import { buildConfigSliced } from './build.ts';
import type { ClusterSecret } from './cluster-secret/format.ts';
import { agentSettingsOf, requireMatchingSettings } from './cluster-secret/settings.ts';
import type { Config } from './config.ts';
import { Conversions } from './conversions.ts';
import type { RawConfig } from './keys/table.ts';
import { type RestartSettings, restartSettingsOf } from './reload.ts';
import { withTlsBlock } from './keys/tls-block.ts';
import { mergeRepeatedIdsSliced } from './repeated-ids.ts';
import { ConfigError, type Warn } from './schema/types-and-merging.ts';
import { deleteEmptySettings, mergeLayers, resolveSettings } from './settings.ts';
import { type AgentFlags, settingsOfFlags } from './sources/agent-flags.ts';
import { ecsTaskDefaults, type EcsTaskNode } from './sources/ecs-task-defaults.ts';
import { type ConfigFile, type ConfigFormat, parseConfigFileSliced } from './sources/file-parser.ts';
import { redactValues } from './sources/hcl-env-redaction.ts';
import { dropSingleServerRole, singleServerFile } from './sources/single-server-defaults.ts';
import { SourceLocations } from './schema/source-locations.ts';
import type { ConfigHost } from './validate.ts';

export interface ConfigInput {
  readonly flags: AgentFlags;
  /** The files in order of increasing precedence. */
  readonly files: readonly (ConfigFile & { readonly format: ConfigFormat })[];
  /** The contents of the variables that `-hcl-env` names. */
  readonly environmentFragments?: readonly ConfigFile[];
  readonly secret?: ClusterSecret | undefined;
  /** Set if the agent is the sidecar of an ECS task. Such an agent has different default settings. */
  readonly ecsTask?: EcsTaskNode | undefined;
  readonly host: ConfigHost;
}

export interface LoadedConfig {
  readonly config: Config;
  /** Warnings for the log, or for the stderr of `validate`. */
  readonly warnings: readonly string[];
  readonly restartSettings: RestartSettings;
  /** The values of `data_dir` in all files, including overridden ones. */
  readonly dataDirsOfFiles: readonly string[];
  /** Returns the source location of a setting path such as `services[2]`, or "" if no file sets it. */
  readonly locationOf: (key: string) => string;
  /** Redacts the values of the `-hcl-env` fragments in a message, because they may be secrets. */
  readonly redact: (message: string) => string;
}

/** @throws ConfigError with a message for the user. */
export function loadConfig(input: ConfigInput): LoadedConfig {
  return runSync(loadConfigSliced(input));
}

/** Like {@link loadConfig}, but yields regularly, because loading thousands of services would block the event loop. */
export function* loadConfigSliced({
  flags,
  files,
  environmentFragments = [],
  secret,
  ecsTask,
  host,
}: ConfigInput): Generator<void, LoadedConfig> {
  const devMode = flags.dev ?? false;
  const origins = new SourceLocations();
  const warnings: string[] = [];
  const warn = (text: string): void => void warnings.push(text);
  const { lists, scalars } = settingsOfFlags(flags);
  const fromFiles: RawConfig[] = [];
  for (const file of files) {
    fromFiles.push(yield* parseConfigFileSliced(file, file.format, origins, warn));
    yield;
  }
  const dataDirsOfFiles = fromFiles.flatMap(({ data_dir }) => data_dir || []);
  const fromFragments: RawConfig[] = [];
  for (const text of flags.hcl ?? []) {
    fromFragments.push(yield* parseConfigFileSliced({ path: '-hcl', text }, 'hcl', origins, warn));
  }
  const fromEnvironment: RawConfig[] = [];
  for (const fragment of environmentFragments) {
    fromEnvironment.push(yield* parseConfigFileSliced({ ...fragment, isSecret: true }, 'hcl', origins, warn));
  }
  const redact = (message: string): string => redactValues(message, fromEnvironment);
  const layers = [lists, ...fromFiles, scalars, ...fromFragments, ...fromEnvironment];
  const singleServer = fromFiles[files.findIndex(({ path }) => path === singleServerFile)];
  if (singleServer !== undefined) dropSingleServerRole(singleServer, layers, secret !== undefined);
  const fromUser = mergeLayers(layers, origins);
  const withRepeats = mergeLayers([...(secret ? agentSettingsOf(secret) : []), deleteEmptySettings(fromUser)], origins);
  yield;
  const { settings: given, repeats } = yield* mergeRepeatedIdsSliced(withRepeats, origins);
  const merged = ecsTask ? mergeLayers([ecsTaskDefaults(ecsTask, given.server ?? devMode, given), given]) : given;
  const locationOf = (key: string): string => origins.at(given, key);
  const warnAtLocation = (text: string, location: string): void => {
    const isSecret = environmentFragments.some(({ path }) => location.startsWith(path));
    warn(location === '' ? redact(text) : `${isSecret ? redact(text) : text} (${location})`);
  };
  const warnAt: Warn = (text, key) => warnAtLocation(text, key === undefined ? '' : locationOf(key));
  for (const { text, location } of repeats) warnAtLocation(text, location);
  try {
    if (secret !== undefined) requireMatchingSettings(secret, given, devMode);
    const settings = resolveSettings(merged, devMode, warnAt);
    const conversions = new Conversions(host, given, origins);
    const input = { ...withTlsBlock(settings, warnAt), devMode, secret, host, conversions, warn: warnAt };
    const config = yield* buildConfigSliced(input);
    return { config, warnings, restartSettings: restartSettingsOf(settings), dataDirsOfFiles, locationOf, redact };
  } catch (error) {
    throw error instanceof ConfigError ? withLocation(error, { locationOf, redact }) : error;
  }
}

/** Returns the error with the source location of its setting appended, and without secret values. */
export function withLocation(
  error: ConfigError,
  { locationOf, redact }: Pick<LoadedConfig, 'locationOf' | 'redact'>,
): ConfigError {
  const location = error.key === undefined ? '' : locationOf(error.key);
  const message = redact(error.message);
  return location === ''
    ? new ConfigError(message, error.key, error.code)
    : new ConfigError(`${message}\n  ${location}`);
}
