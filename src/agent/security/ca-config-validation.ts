/**
 * Validates `connect.ca_config`. An invalid setting is ignored with a warning instead of preventing the start, because
 * the settings only apply to a new CA and have no effect on a cluster that already has one.
 */
import type { Config } from '../../base/config/index.ts';
import { CallError } from '../../base/model/index.ts';
import { requireUsableCaSettings } from '../../cluster/server/index.ts';

type CaSettings = Config['connect']['caConfig'];

/** Settings that depend on each other, and are therefore used or ignored together. */
const dependentSettings: readonly (readonly string[])[] = [
  ['PrivateKey', 'RootCert'],
  ['PrivateKeyType', 'PrivateKeyBits'],
];

/** Returns the valid settings, and a warning for each setting that is ignored. */
export function connectCaSettings({ connect }: Config): {
  readonly settings: CaSettings;
  readonly warnings: readonly string[];
} {
  const groups = new Map<unknown, CaSettings>();
  for (const [name, value] of Object.entries(connect.enabled ? connect.caConfig : {})) {
    const id = dependentSettings.find((names) => names.includes(name)) ?? name;
    groups.set(id, { ...groups.get(id), [name]: value });
  }
  const settings: Record<string, unknown> = {};
  const warnings: string[] = [];
  for (const group of groups.values()) {
    try {
      requireUsableCaSettings(group);
      Object.assign(settings, group);
    } catch (error) {
      if (!(error instanceof CallError)) throw error;
      const reason = error.message.replace('error configuring provider: ', '');
      warnings.push(`connect.ca_config: ignoring ${Object.keys(group).join(' and ')}: ${reason}`);
    }
  }
  return { settings, warnings };
}
