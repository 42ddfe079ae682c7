/** Warns about or rejects the settings that this version does not implement. */
import { isNewerConfigEntryKind } from '../model/index.ts';
import type { Config } from './config.ts';
import { keyRows, type Settings } from './keys/table.ts';
import { enterpriseKeys } from './keys/unsupported.ts';
import { ConfigError, type Warn } from './schema/types-and-merging.ts';

const intentionDefault = 'acl.default_policy also applies to intentions';

/** Emits one warning for each setting that is deprecated or has no effect. */
export function warnAboutUnsupported(settings: Settings, warn: Warn): void {
  if (settings.acl_enforce_version_8 !== undefined) {
    warn('config key "acl_enforce_version_8" is deprecated and should be removed', 'acl_enforce_version_8');
  }
  if (settings.acl_datacenter !== undefined) {
    warn("The 'acl_datacenter' field is deprecated. Use the 'primary_datacenter' field instead.", 'acl_datacenter');
  }
  if (settings.default_intention_policy === 'allow' && settings['acl.default_policy'] !== 'allow') {
    warn(`no effect in this version: default_intention_policy: ${intentionDefault}`, 'default_intention_policy');
  }
  if ([settings.auto_config?.authorization].flat().some((block) => isTrue(fieldOf(block, 'enabled')))) {
    warn(
      // The log would hide a word that follows "authorization:".
      'no effect in this version: auto_config.authorization.enabled: this server refuses the auto_config requests of clients; ' +
        'set acl, encrypt, retry_join and either certificates or auto_encrypt in the configuration of each client',
      'auto_config.authorization',
    );
  }
  for (const [key, row] of keyRows) {
    if (settings[key] === row.default) continue;
    if (key in enterpriseKeys) {
      warn(`${JSON.stringify(key)} is a Consul Enterprise configuration and will have no effect`, key);
    } else if (row.noEffect !== undefined && !row.isHarmless?.(settings[key])) {
      warn(`no effect in this version: ${key}${row.noEffect === '' ? '' : `: ${row.noEffect}`}`, key);
    }
  }
}

/** @throws ConfigError for an unsupported setting that would be unsafe to ignore. */
export function rejectUnsafeSettings(settings: Settings): void {
  for (const key of ['segment', 'segments'] as const) {
    if (settings[key] === undefined) continue;
    throw new ConfigError(`${JSON.stringify(key)} is a Consul Enterprise configuration. Remove it`, key);
  }
  const reject = (key: string, reason: string): never => {
    throw new ConfigError(`${key} ${reason}`, key);
  };
  const { default_intention_policy: intentions = 'allow', partition = 'default' } = settings;
  // Ignoring `allow` can only deny more connections.
  if (intentions !== 'allow' && intentions !== settings['acl.default_policy']) {
    reject('default_intention_policy', `is not supported: ${intentionDefault}`);
  }
  for (const listener of ['defaults', 'internal_rpc', 'https'] as const) {
    const key = `tls.${listener}.tls_ecdh_curves` as const;
    if (settings[key] === undefined) continue;
    reject(key, 'is not supported, and ignoring it would allow other key exchange groups. Remove it to allow them');
  }
  if (partition !== 'default') {
    reject('partition', 'is a Consul Enterprise configuration. Remove it, or set it to "default"');
  }
  // A missing gossip key or certificate keeps such a client out of its cluster, but nothing would reveal missing ACLs.
  if (settings.auto_config?.enabled === true && !settings.server && !settings['acl.enabled']) {
    reject(
      'auto_config',
      'is not supported, so this client would run without ACLs. ' +
        'Set acl, encrypt, retry_join and either certificates or auto_encrypt, and remove auto_config',
    );
  }
}

/**
 * Returns `config_entries.bootstrap` without the kinds that only newer Consul versions support, and warns about those.
 * Intentions that deny something stay in the list, because skipping them would allow more. The server rejects them.
 */
export function supportedConfigEntries(settings: Settings, warn: Warn): Config['server']['configEntries'] {
  const entries = settings['config_entries.bootstrap'] ?? [];
  const located = entries.map((entry, index) => ({ key: `config_entries.bootstrap[${index}]`, entry }));
  return located.filter(({ key, entry }) => {
    const kind = fieldOf(entry, 'kind');
    if (kind === 'service-intentions' && onlyAllows(entry)) {
      warn(`no effect in this version: ${key}: create intentions with "portolan config write"`, key);
      return false;
    }
    if (typeof kind !== 'string' || !isNewerConfigEntryKind(kind)) return true;
    warn(`no effect in this version: ${key}: config entries of the kind ${kind} are not supported`, key);
    return false;
  });
}

function onlyAllows(intentions: unknown): boolean {
  const sources = [fieldOf(intentions, 'sources')].flat();
  return fieldOf(intentions, 'jwt') === undefined && sources.every((source) => fieldOf(source, 'action') === 'allow');
}

/** Reads a field of a free-form block, whose keys are case-insensitive. */
export function fieldOf(block: unknown, name: string): unknown {
  if (typeof block !== 'object' || block === null) return undefined;
  return Object.entries(block).find(([key]) => key.toLowerCase() === name)?.[1];
}

/** Consul also reads strings and numbers as booleans. */
export function isTrue(value: unknown): boolean {
  return value === true || value === 1 || (typeof value === 'string' && /^(?:1|t|true)$/i.test(value));
}
