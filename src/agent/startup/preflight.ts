/** Checks whether the agent would start with an already parsed configuration. The check does not start the agent. */
import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { decodeGoBase64 } from '../../base/codec/index.ts';
import { type Config, ConfigError, logLevelProblem } from '../../base/config/index.ts';
import { Keyring, KeyringError } from '../../cluster/gossip/index.ts';
import { runSync } from '../../base/lib/index.ts';
import { validateRegistratorOptions } from '../../host/registrator/index.ts';
import { bootstrapEntries } from '../cluster/bootstrap-entries.ts';
import { registratorOptionsOf } from '../component-options.ts';
import { type FilePlan, fileRulesOf, planFileDefinitions } from '../local/file-definition-validation.ts';
import { remoteAclSettings } from '../security/acl-settings.ts';
import { readHttpsFiles, readTlsFiles } from '../security/tls-files.ts';

/** Validates the configuration as start-up would. @throws ConfigError */
export function requireStartable(config: Config): FilePlan {
  requireStartableSettings(config);
  const { dataDir } = config;
  const plan = runSync(
    planFileDefinitions(config.services, config.checks, {
      ...fileRulesOf(config),
      registered: new Map(),
      keepsPorts: false,
      isExpected: (id) =>
        dataDir !== null && existsSync(join(dataDir, 'services', createHash('md5').update(id).digest('hex'))),
    }),
  );
  if ('text' in plan) throw new ConfigError(plan.text, plan.key);
  return plan;
}

/** Validates everything except services and checks. @throws ConfigError */
export function requireStartableSettings(config: Config): void {
  const level = logLevelProblem(config.log.level);
  if (level !== null) throw new ConfigError(level, 'log_level');
  readTlsFiles(config);
  readHttpsFiles(config);
  if (config.server.enabled) bootstrapEntries(config);
  remoteAclSettings(config);
  requireKey(config.gossip.encrypt);
  if (config.registrator.enabled !== false) {
    const options = registratorOptionsOf(config, {
      hostname: hostname(),
      hostAddress: () => ({ source: '' }),
      ownContainerIds: [],
    });
    const [problem] = validateRegistratorOptions(options);
    if (problem !== undefined) throw new ConfigError(`registrator: ${problem}`, 'registrator');
  }
}

function requireKey(encrypt: string): void {
  if (encrypt === '') return;
  try {
    Keyring.requireValidKey(decodeGoBase64(encrypt));
  } catch (error) {
    if (!(error instanceof KeyringError)) throw error;
    throw new ConfigError(
      `encrypt has invalid key: ${error.message}. Generate a key with "portolan keygen"`,
      'encrypt',
    );
  }
}
