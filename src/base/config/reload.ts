/** Determines which settings a reload applies, and which changes need a restart. */
import type { Config } from './config.ts';
import { setValueAt, valueAt } from './keys/paths.ts';
import { keyRows, type Settings } from './keys/table.ts';

/** Returns the start-up configuration with the reloadable settings taken from `next`. */
export function effectiveConfig(first: Config, next: Config): Config {
  const config = { ...first };
  for (const [, { field, reloadable }] of keyRows) {
    if (reloadable && field !== undefined) setValueAt(config, field, valueAt(next, field));
  }
  return config;
}

/**
 * The settings that take effect only after a restart. Each entry maps a dotted key to its JSON-encoded value, which may
 * be a secret.
 */
export type RestartSettings = ReadonlyMap<string, string>;

export function restartSettingsOf(settings: Settings): RestartSettings {
  const encoded = new Map<string, string>();
  const add = (key: string, value: unknown): void => {
    if (typeof value === 'object' && value !== null && !Array.isArray(value)) {
      for (const [name, entry] of Object.entries(value)) add(`${key}.${name}`, entry);
    } else if (value !== undefined) {
      encoded.set(
        key,
        JSON.stringify(value, (_, item: unknown) => (typeof item === 'bigint' ? String(item) : item)),
      );
    }
  };
  for (const [key, { field, reloadable }] of keyRows) {
    if (!reloadable && field !== undefined) add(key, settings[key]);
  }
  return encoded;
}

/** Returns the sorted keys of the restart-only settings that differ between the running and the next configuration. */
export function changedSettings(running: RestartSettings, next: RestartSettings): readonly string[] {
  return [...new Set([...running.keys(), ...next.keys()])].filter((key) => running.get(key) !== next.get(key)).sort();
}
